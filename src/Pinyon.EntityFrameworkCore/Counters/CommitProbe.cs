using System.Data;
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
/// PostgreSQL publish the transaction's counters at the commit, and returns them with the transaction's ID.
/// </summary>
/// <remarks>
/// The statement is a <c>SELECT</c> that is cheap to plan. Its error would fail the write, so it uses only what
/// <see cref="ProbeFunctions"/> has checked. Those functions accept the ID or name of a table that no longer exists.
/// The statement is not prepared explicitly, because a pooler can give each transaction another session.
/// </remarks>
internal sealed class CommitProbe : IDisposable
{
    /// <summary>The name of the first column, which tells the statement's result from those of EF Core.</summary>
    private const string FirstColumn = "pinyon counters";

    /// <summary>The most tables that get their own terms, which are cheaper to plan than a subquery.</summary>
    private const int MaxTerms = 16;

    /// <summary>
    /// The most tables that the statement lists. For more, it finds the written ones among the transaction's locks,
    /// which costs less, unless the server is busy, because PostgreSQL copies the locks of all sessions for that.
    /// </summary>
    private const int MaxListedTables = 128;

    [ThreadStatic]
    private static StringBuilder? _threadBuilder;

    private readonly CommandObserver _observer;
    private readonly DatabaseMonitor _monitor;
    private readonly ProbeFunctions _functions;
    private readonly DbConnection _connection;
    private readonly CountedRows _rows;
    private readonly bool _isWholeTransaction;
    private bool _isBeforeLastCommand;
    private bool _isInDoubt;

    /// <summary>The latest command, until the result of its added statement has been read.</summary>
    private DbCommand? _unanswered;

    private CancellationToken _cancellation;

    private CommitProbe(
        CommandObserver observer,
        DatabaseMonitor monitor,
        ProbeFunctions functions,
        CountedRows rows,
        IRelationalConnection connection)
    {
        _observer = observer;
        _monitor = monitor;
        _functions = functions;
        _rows = rows;
        _connection = connection.DbConnection;
        _isWholeTransaction = connection.CurrentTransaction is null && !ConnectionInspector.HasTransaction(_connection);
        observer.Probe = this;
    }

    /// <summary>Whether a trigger or rule can have changed rows, even if the write itself has affected none.</summary>
    public bool MayHaveTriggered => _rows.RunsTriggers && _rows.Transaction != 0;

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

        return monitor is { Positions: { } positions, Functions: { } functions }
            ? new CommitProbe(observer, monitor, functions, new CountedRows(monitor, positions), connection)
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
    public void MarkLastCommand() => _isBeforeLastCommand = _isWholeTransaction;

    /// <summary>Appends the statement to a command, if possible. This probe must then execute the command.</summary>
    public bool TryAppendTo(DbCommand command)
    {
        bool isLast = _isBeforeLastCommand;
        _isBeforeLastCommand = false;
        _isInDoubt |= _unanswered is not null;
        if (command.Connection != _connection || !AllowsSeveralStatements(command))
        {
            _isInDoubt = true;
            return false;
        }

        _unanswered = command;
        ReadOnlySpan<char> text = command.CommandText.AsSpan().TrimEnd();
        ReadOnlySpan<char> lastLine = text[(text.LastIndexOf('\n') + 1)..];
        bool isTerminated = lastLine is [.., ';'] && !lastLine.Contains("--", StringComparison.Ordinal);
        StringBuilder sql = TakeBuilder().Append(isTerminated ? "\nSELECT " : "\n;SELECT ");
        AppendCounters(sql);
        if (isLast && _rows.HasOnlyOwnRows && _functions.CanLogMessages) AppendMarkers(sql);
        command.CommandText = Concat(command.CommandText, text.Length, sql);
        return true;
    }

    /// <summary>Executes a command, and returns its reader at EF Core's first result, or at its end.</summary>
    /// <remarks>In the first case, call <see cref="FinishAsync"/> after EF Core has read its results.</remarks>
    public async Task<DbDataReader> ExecuteReaderAsync(DbCommand command, bool isAsync, CancellationToken token)
    {
        CallerContext.LeaveInAsyncMethod();
        _cancellation = token;
        DbDataReader reader = isAsync ? await command.ExecuteReaderAsync(token) : command.ExecuteReader();
        try
        {
            if (IsAtAnswer(reader)) await FinishAsync(reader, isAsync);
            return reader;
        }
        catch (Exception)
        {
            await DisposeAsync(reader, isAsync);
            throw;
        }
    }

    /// <summary>Executes a command, and returns the number of rows that it has changed.</summary>
    public async Task<int> ExecuteNonQueryAsync(DbCommand command, bool isAsync, CancellationToken token)
    {
        CallerContext.LeaveInAsyncMethod();
        DbDataReader reader = await ExecuteReaderAsync(command, isAsync, token);
        try
        {
            if (Awaits(command)) await FinishAsync(reader, isAsync);
            return reader.RecordsAffected;
        }
        finally
        {
            await DisposeAsync(reader, isAsync);
        }
    }

    /// <summary>Returns whether a command's reader still needs <see cref="FinishAsync"/>.</summary>
    public bool Awaits(DbCommand command) => command == _unanswered;

    /// <summary>Reads the statement's result, and waits for the end of the command.</summary>
    /// <remarks>
    /// A commit's error follows the last result. Closing the reader would hide it, if it is a timeout or cancellation.
    /// </remarks>
    public async Task FinishAsync(DbDataReader reader, bool isAsync)
    {
        if (reader.IsClosed) return;

        CallerContext.LeaveInAsyncMethod();
        do
        {
            if (IsAtAnswer(reader) && (isAsync ? await reader.ReadAsync(_cancellation) : reader.Read()))
            {
                _unanswered = null;
                OnCounters(reader.GetString(0));
            }
        }
        while (isAsync ? await reader.NextResultAsync(_cancellation) : reader.NextResult());
    }

    /// <summary>Adds the counted rows of a write to its changes, and spares them a needless read.</summary>
    public void AddResultsTo(ChangeSet changes)
    {
        changes.Counted = _isInDoubt || _unanswered is not null || _rows.Transaction == 0 ? null : _rows;
        changes.SkipReads(_rows.Positions.HasNoValues);
    }

    /// <summary>Stops the probes of later writes if the server may have refused the appended statement.</summary>
    public void OnFailure(Exception error)
    {
        DbException? cause = error as DbException ?? error.InnerException as DbException;
        if (_unanswered is not null && cause is not null && ProbeFunctions.IsRefusal(cause)) _monitor.OnRefusedProbe();
    }

    public void Dispose() => _observer.Probe = null;

    private static bool IsAtAnswer(DbDataReader reader) => reader.FieldCount > 0 && reader.GetName(0) is FirstColumn;

    private static ValueTask DisposeAsync(DbDataReader reader, bool isAsync)
    {
        if (isAsync) return reader.DisposeAsync();

        reader.Dispose();
        return ValueTask.CompletedTask;
    }

    // Npgsql sends several statements only if all parameters are inputs with names.
    private static bool AllowsSeveralStatements(DbCommand command)
    {
        for (int i = 0; i < command.Parameters.Count; i++)
        {
            if (command.Parameters[i] is not { ParameterName.Length: > 0, Direction: ParameterDirection.Input })
            {
                return false;
            }
        }

        return true;
    }

    private static StringBuilder TakeBuilder() => (_threadBuilder ??= new StringBuilder()).Clear();

    private static string Concat(string start, int startLength, StringBuilder end) =>
        string.Create(startLength + end.Length, (start, end), static (target, parts) =>
        {
            int length = target.Length - parts.end.Length;
            parts.start.AsSpan(0, length).CopyTo(target);
            parts.end.CopyTo(0, target[length..], parts.end.Length);
        });

    private static void AppendRowCount<T>(StringBuilder sql, T table, string quote) => sql.Append(
        CultureInfo.InvariantCulture,
        $"pg_stat_get_xact_tuples_inserted({quote}{table}{quote}) + pg_stat_get_xact_tuples_updated({quote}{table}"
        + $"{quote}) + pg_stat_get_xact_tuples_deleted({quote}{table}{quote})");

    private void AppendCounters(StringBuilder sql)
    {
        sql.Append($"concat_ws(' ', pg_stat_force_next_flush(), {CounterReader.ServerRun}, txid_current_if_assigned()");
        IReadOnlyCollection<uint> tables = _rows.Tables;
        if (tables.Count <= MaxTerms)
        {
            foreach (uint table in tables) AppendRowCount(sql.Append(", ").Append(table).Append(", "), table, "'");
        }
        else
        {
            bool isListed = tables.Count <= MaxListedTables;
            sql.Append(", (SELECT string_agg(concat(relation, ' ', n), ' ') FROM ");
            if (isListed) sql.Append("unnest('{").AppendJoin(',', tables).Append("}'::oid[]) AS relation");
            else sql.Append("(SELECT relation FROM pg_lock_status() WHERE pid = pg_backend_pid()) AS locks");
            AppendRowCount(sql.Append(", LATERAL (SELECT "), "relation", quote: "");
            sql.Append(") AS c (n) WHERE n > 0)");
        }

        sql.Append($") AS \"{FirstColumn}\"");
    }

    // A marker tells a listener that this transaction's report is worth waiting for.
    private void AppendMarkers(StringBuilder sql)
    {
        foreach (string marker in _monitor.FindListenerMarkers())
        {
            sql.Append(", pg_logical_emit_message(true, '").Append(marker).Append("', '')");
        }
    }

    // The text is "RUN TRANSACTION", and a pair of numbers for each table. A write of no row has no transaction.
    private void OnCounters(string text)
    {
        string[] words = text.Split(' ', StringSplitOptions.RemoveEmptyEntries);
        if (!_rows.Positions.Identity.StartsWith($"{words[0]} ", StringComparison.Ordinal))
        {
            _monitor.Refresh();
            _isInDoubt = true;
        }

        if (words.Length % 2 != 0) return;

        // Without a transaction of EF Core, each batch of a save commits by itself.
        _isInDoubt |= !_rows.TrySetTransaction(ulong.Parse(words[1], CultureInfo.InvariantCulture));
        for (int i = 2; i < words.Length; i += 2)
        {
            uint table = uint.Parse(words[i], CultureInfo.InvariantCulture);
            _rows.SetCounter(table, long.Parse(words[i + 1], CultureInfo.InvariantCulture));
        }
    }
}
