using System.Data.Common;
using System.Globalization;
using System.Text;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.EntityFrameworkCore.Drivers;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// Adds a statement to the commands of one save, <c>ExecuteUpdate</c> or <c>ExecuteDelete</c>. The statement makes
/// PostgreSQL publish the transaction's counters at the commit, and returns them with the transaction's ID. If the
/// write is a whole transaction, its last statement also returns the rows' new values.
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

    [ThreadStatic]
    private static StringBuilder? _threadBuilder;

    private readonly CommandObserver _observer;
    private readonly DatabaseMonitor _monitor;
    private readonly DbConnection _connection;
    private readonly IDisposable _notices;
    private readonly CountedRows _rows;
    private readonly bool _isWholeTransaction;
    private NewValueProbe? _values;
    private bool _isBeforeLastCommand;
    private bool _isInDoubt;
    private bool _awaitsNotice;

    private CommitProbe(
        CommandObserver observer, DatabaseMonitor monitor, CountedRows rows, IRelationalConnection connection)
    {
        _observer = observer;
        _monitor = monitor;
        _rows = rows;
        _connection = connection.DbConnection;
        _isWholeTransaction = connection.CurrentTransaction is null && !ConnectionInspector.HasTransaction(_connection);
        _notices = NpgsqlDriver.Listen(_connection, OnNotice);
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
            ? new CommitProbe(observer, monitor, new CountedRows(monitor, positions), connection)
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

    /// <summary>Records that the next command is the write's last one, and that all targets have been added.</summary>
    /// <returns>The probe to which the caller adds the written rows, or null if they can still change.</returns>
    public NewValueProbe? PrepareLastCommand()
    {
        // In the application's own transaction, a later command can change the rows unseen, as a deferred trigger can.
        if (!_isWholeTransaction) return null;

        _isBeforeLastCommand = true;
        bool mayDefer = _rows.RunsTriggers && _rows.Positions.Catalog.HasDeferrableTrigger;
        return _values = mayDefer ? null : new NewValueProbe(_rows.Positions.Catalog);
    }

    /// <summary>Appends the statement to a command that is about to be sent.</summary>
    public void AppendTo(DbCommand command)
    {
        bool isLast = _isBeforeLastCommand;
        _isBeforeLastCommand = false;
        if (!isLast) _values = null;

        // Npgsql sends several statements only if all parameters have names.
        bool isPositional = command.Parameters.Cast<DbParameter>().Any(each => each.ParameterName.Length == 0);
        if (command.Connection != _connection || isPositional)
        {
            _isInDoubt = true;
            return;
        }

        _awaitsNotice = true;
        ReadOnlySpan<char> text = command.CommandText.AsSpan().TrimEnd();
        ReadOnlySpan<char> lastLine = text[(text.LastIndexOf('\n') + 1)..];
        bool isTerminated = lastLine is [.., ';'] && !lastLine.Contains("--", StringComparison.Ordinal);
        bool needsKeys = _values is { NeedsKeys: true };
        StringBuilder sql = TakeBuilder().Append(isTerminated ? "\n" : "\n;");
        sql.Append(needsKeys ? $"{NewValueProbe.OpenKeys}DO $pinyon${NewValueProbe.KeyVariables}" : "DO $pinyon$");
        sql.Append("BEGIN ");
        AppendCounters(sql);
        _values?.AppendTo(sql, command);
        if (isLast && _rows.HasOnlyOwnRows) AppendMarkers(sql);
        sql.Append("EXCEPTION WHEN OTHERS THEN END$pinyon$").Append(needsKeys ? NewValueProbe.CloseKeys : "");
        command.CommandText = Concat(command.CommandText, text.Length, sql);
    }

    /// <summary>Adds the counted rows and the new values of a write, if they are known, to its changes.</summary>
    public void AddResultsTo(ChangeSet changes)
    {
        changes.Counted = _isInDoubt || _rows.Transaction == 0 ? null : _rows;
        _values?.AddValuesTo(changes);
    }

    public void Dispose()
    {
        _observer.Probe = null;
        _notices.Dispose();

        // The server may have stopped allowing the statement, which only a reading finds out.
        if (_awaitsNotice || _values is { IsCatalogOutdated: true }) _monitor.Refresh();
    }

    private static StringBuilder TakeBuilder() => (_threadBuilder ??= new StringBuilder()).Clear();

    private static string Concat(string start, int startLength, StringBuilder end) =>
        string.Create(startLength + end.Length, (start, end), static (target, parts) =>
        {
            int length = target.Length - parts.end.Length;
            parts.start.AsSpan(0, length).CopyTo(target);
            parts.end.CopyTo(0, target[length..], parts.end.Length);
        });

    private static string CountRows(string table) =>
        $"pg_stat_get_xact_tuples_inserted({table}) + pg_stat_get_xact_tuples_updated({table}) "
        + $"+ pg_stat_get_xact_tuples_deleted({table})";

    private void AppendCounters(StringBuilder sql)
    {
        sql.Append($"RAISE INFO USING MESSAGE = concat_ws(' ', '{Prefix}', pg_stat_force_next_flush(), ");
        sql.Append($"{CounterReader.ServerRun}, txid_current_if_assigned()");
        if (_rows.Tables is { Count: <= MaxNamedTables } tables)
        {
            foreach (uint table in tables)
            {
                sql.Append(CultureInfo.InvariantCulture, $", {table}, {CountRows($"'{table}'")}");
            }
        }
        else
        {
            sql.Append(", (SELECT string_agg(oid || ' ' || n, ' ') FROM pg_class, LATERAL (SELECT ");
            sql.Append(CountRows("oid")).Append(") AS c (n) WHERE oid >= 16384 AND relkind = 'r' AND n > 0)");
        }

        sql.Append("); ");
    }

    // A marker tells a listener that this transaction's report is worth waiting for.
    private void AppendMarkers(StringBuilder sql)
    {
        foreach (string marker in _monitor.FindListenerMarkers())
        {
            sql.Append("PERFORM pg_logical_emit_message(true, '").Append(marker).Append("', ''); ");
        }
    }

    // The text is "pinyon RUN TRANSACTION", and a pair of numbers for each table. A write of no row has no transaction.
    private void OnNotice(string text)
    {
        if (text.StartsWith(NewValueProbe.Prefix, StringComparison.Ordinal))
        {
            _values?.OnNotice(text[NewValueProbe.Prefix.Length..]);
            return;
        }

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
