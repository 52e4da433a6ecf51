using System.Data.Common;
using System.Globalization;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// Adds a statement to the commands of one save, <c>ExecuteUpdate</c> or <c>ExecuteDelete</c>. The statement makes
/// PostgreSQL publish the transaction's counters at the commit, and returns them with the transaction's ID.
/// </summary>
/// <remarks>
/// The answer is a notice and not a result set, so EF Core reads the command's results and errors as it always does.
/// The statement catches its own errors, so it cannot fail the write.
/// </remarks>
internal sealed class CommitProbe : IDisposable
{
    private const string Prefix = "pinyon";

    /// <summary>The most tables that the statement names. For more, it searches the catalog.</summary>
    private const int MaxNamedTables = 16;

    private readonly CommandObserver _observer;
    private readonly DatabaseMonitor _monitor;
    private readonly DbConnection _connection;
    private readonly IDisposable _notices;
    private readonly CountedRows _rows;
    private bool _isInDoubt;
    private bool _awaitsNotice;

    private CommitProbe(CommandObserver observer, DatabaseMonitor monitor, CountedRows rows, DbConnection connection)
    {
        _observer = observer;
        _monitor = monitor;
        _rows = rows;
        _connection = connection;
        _notices = NpgsqlDriver.Listen(connection, OnNotice);
        observer.Probe = this;
    }

    /// <summary>Starts probing the writes on an open connection, unless its server is not known to count.</summary>
    /// <remarks>
    /// An instance's first write waits for its first reading. It could not be reported otherwise, so each deployment
    /// would cost the entries of the tables that new instances write first.
    /// </remarks>
    /// <param name="connection">The connection.</param>
    /// <param name="isAsync">False to block, and to return a completed task.</param>
    public static async ValueTask<CommitProbe?> TryStartAsync(IRelationalConnection connection, bool isAsync)
    {
        if (!NpgsqlDriver.Owns(connection.DbConnection)) return null;

        // There is a probe already if the interceptor of a write is writing itself.
        var logger = connection.Context.GetService<IRelationalCommandDiagnosticsLogger>();
        if (logger is not CommandObserver { Probe: null } observer) return null;

        DatabaseMonitor? monitor = connection.Context.GetService<TableAccountant>().Use(connection.DbConnection);
        monitor?.OnWrite();
        if (monitor is { IsStarting: true })
        {
            if (isAsync) await monitor.WaitForStartAsync();
            else BlockingCall.Run(_ => monitor.WaitForStartAsync(), BlockingCall.NoTimeout);
        }

        return monitor?.Positions is { } positions
            ? new CommitProbe(observer, monitor, new CountedRows(monitor, positions), connection.DbConnection)
            : null;
    }

    /// <summary>Works like <see cref="TryStartAsync"/>, but blocks.</summary>
    public static CommitProbe? TryStart(IRelationalConnection connection)
    {
        ValueTask<CommitProbe?> started = TryStartAsync(connection, isAsync: false);
        return started.IsCompleted ? started.Result : null;
    }

    /// <inheritdoc cref="CountedRows.AddTarget"/>
    public void AddTarget(string table, bool cascades) => _rows.AddTarget(table, cascades);

    /// <inheritdoc cref="CountedRows.AddOwnRows"/>
    public void AddOwnRows(string table, long count) => _rows.AddOwnRows(table, count);

    /// <summary>Records that a statement may not have changed the rows that were added for it.</summary>
    public void Doubt() => _isInDoubt = true;

    /// <summary>Appends the statement to a command that is about to be sent.</summary>
    public void AppendTo(DbCommand command)
    {
        // Npgsql sends several statements only if all parameters have names.
        bool isPositional = command.Parameters.Cast<DbParameter>().Any(each => each.ParameterName.Length == 0);
        if (command.Connection != _connection || isPositional)
        {
            _isInDoubt = true;
            return;
        }

        _awaitsNotice = true;
        string counters = _rows.Tables is { Count: <= MaxNamedTables } tables
            ? string.Concat(tables.Select(table => $", {table}, {CountRows($"{table}::oid")}"))
            : $", (SELECT string_agg(oid || ' ' || n, ' ') FROM pg_class, LATERAL (SELECT {CountRows("oid")}) AS c (n) "
                + "WHERE oid >= 16384 AND relkind = 'r' AND n > 0)";
        ReadOnlySpan<char> text = command.CommandText.AsSpan().TrimEnd();
        ReadOnlySpan<char> lastLine = text[(text.LastIndexOf('\n') + 1)..];
        bool isTerminated = lastLine is [.., ';'] && !lastLine.Contains("--", StringComparison.Ordinal);
        command.CommandText = $"{text}\n{(isTerminated ? "" : ";")}DO $pinyon$BEGIN RAISE INFO USING MESSAGE = "
            + $"concat_ws(' ', '{Prefix}', pg_stat_force_next_flush(), {CounterReader.ServerRun}, "
            + $"txid_current_if_assigned(){counters}); EXCEPTION WHEN OTHERS THEN END$pinyon$";
    }

    /// <summary>
    /// Returns the rows that the server has counted in a successful write, or null if they are in doubt.
    /// </summary>
    public CountedRows? GetRows() => _isInDoubt || _rows.Transaction == 0 ? null : _rows;

    public void Dispose()
    {
        _observer.Probe = null;
        _notices.Dispose();

        // The server may have stopped allowing the statement, which only a reading finds out.
        if (_awaitsNotice) _monitor.Refresh();
    }

    private static string CountRows(string table) =>
        $"pg_stat_get_xact_tuples_inserted({table}) + pg_stat_get_xact_tuples_updated({table}) "
        + $"+ pg_stat_get_xact_tuples_deleted({table})";

    // The text is "pinyon RUN TRANSACTION", and a pair of numbers for each table. A write of no row has no transaction.
    private void OnNotice(string text)
    {
        string[] words = text.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        _awaitsNotice &= words is not [Prefix, ..];
        if (words is not [Prefix, var run, var id, .. var counters] || counters.Length % 2 != 0) return;

        bool isKnownServer = _rows.Positions.Identity.StartsWith($"{run} ", StringComparison.Ordinal);
        if (!isKnownServer) _monitor.Refresh();

        // Without a transaction of EF Core, each batch of a save commits by itself.
        _isInDoubt |= !isKnownServer || !ulong.TryParse(id, CultureInfo.InvariantCulture, out ulong transaction)
            || !_rows.TrySetTransaction(transaction);
        for (int i = 0; i < counters.Length; i += 2)
        {
            if (uint.TryParse(counters[i], CultureInfo.InvariantCulture, out uint table)
                && long.TryParse(counters[i + 1], CultureInfo.InvariantCulture, out long count))
            {
                _rows.SetCounter(table, count);
            }
        }
    }
}
