using System.Data;
using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Storage;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.EntityFrameworkCore.Commits;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.EntityFrameworkCore.Drivers;
using Pinyon.EntityFrameworkCore.Entities;
using Pinyon.EntityFrameworkCore.Tags;

namespace Pinyon.EntityFrameworkCore.Queries;

/// <summary>
/// One command that a factory sends through a registered context. The factory depends on the command's whole tables,
/// and is not cached in a transaction, unless the end of the command's result proves that less is needed.
/// </summary>
internal sealed class FactoryRead
{
    private static readonly DependencyNotice ReplacedGenerator = new(
        NoticeEffect.DependsOnAllTables,
        "sql_generator",
        "The context replaces IQuerySqlGeneratorFactory, so the tables of its queries, ExecuteUpdate and ExecuteDelete "
        + "are unknown. Remove the replacement, or set IgnoreDependencies and your own tags.");

    private static readonly DependencyNotice UnknownTables = new(
        NoticeEffect.DependsOnAllTables,
        "unknown_tables",
        "The query uses raw SQL, a view, a keyless type or a function, or is precompiled or rewritten, so its tables "
        + "are unknown, and its result lives for at most MaxStaleness. Query the tables with LINQ, or set "
        + "IgnoreDependencies and your own tags.");

    private readonly EntryDependencies _factory;
    private readonly DbContext _context;
    private readonly string _generatedSql;
    private readonly ResourceUse? _use;
    private TableReads _reads;
    private string _sentSql;
    private bool _hasTimeParameter;
    private bool _isInTransaction;
    private IDbContextTransaction? _transaction;
    private EntryDependencies.PendingRead _pending;
    private CommandFootprint _footprint;
    private ExecutionValues? _values;
    private bool _isBuffered;
    private long _expiresAt;
    private int _rowCount;

    /// <summary>Adds a command that is about to run to a factory.</summary>
    /// <param name="factory">The factory.</param>
    /// <param name="context">The context that sends the command.</param>
    /// <param name="sql">The command's text before any interceptor has changed it.</param>
    /// <param name="parameters">The command's parameter values before any conversion.</param>
    /// <param name="use">The factory's use of the context, or null for a page.</param>
    public FactoryRead(
        EntryDependencies factory,
        DbContext context,
        string sql,
        IReadOnlyDictionary<string, object?>? parameters,
        ResourceUse? use)
    {
        _use = use;
        _hasTimeParameter = parameters?.Values.Any(TimeParameterDetector.HasFraction) is true;
        _factory = factory;
        _reads = new TableReads(factory.Now, Stamps: []);
        _context = context;
        _generatedSql = _sentSql = sql;
        _footprint = FootprintRecorder.Find(sql);
        if (FootprintRecorder.IsBypassed(context, sql))
        {
            factory.Add(Dependency.None with { Notice = ReplacedGenerator });
        }

        DbConnection connection = context.GetOwnConnection();
        _pending = factory.BeginRead(Assess(connection));
        if (factory.IsFirstUse(connection) && ConnectionInspector.HasOpenSqliteReader(connection))
        {
            factory.Add(Dependency.Unshareable(
                "open_reader",
                "The factory ran inside a loop over a SQLite query, whose old snapshot its own queries share. Load the "
                + "outer query with ToList first."));
        }
    }

    /// <summary>Starts recording the result of the command, which an interceptor may have changed.</summary>
    /// <param name="command">The executed command.</param>
    /// <param name="bufferedColumns">The columns that EF Core has buffered, or null if it streams the result.</param>
    /// <returns>False if the command was redirected to another connection, whose state is unknown.</returns>
    public bool TryRecord(DbCommand command, IReadOnlyList<ReaderColumn?>? bufferedColumns)
    {
        _sentSql = command.CommandText;
        _footprint = FootprintRecorder.Find(_generatedSql, _sentSql);
        _hasTimeParameter |= TimeParameterDetector.HasFraction(command.Parameters);
        bool isRedirected = command.Connection != _context.GetOwnConnection();
        if (!isRedirected) _reads = _reads with { Stamps = GetStamps(command.Connection!) };
        EntryDependencies.PendingRead expected = _pending;
        _pending = _factory.BeginRead(Assess(command.Connection!));
        expected.Complete(isRedirected ? expected.WorstCase : Dependency.None);
        if (isRedirected)
        {
            Abandon();
            return false;
        }

        _isBuffered = bufferedColumns is not null;
        IEnumerable<ValueSource> sources = _footprint.Reads?.SelectMany(read => read.Sources) ?? [];
        _values = new ExecutionValues(sources, command, bufferedColumns);
        return true;
    }

    /// <summary>Gives the factory the dependency that covers any result.</summary>
    public void Abandon()
    {
        _footprint.AddReturned(_factory, _sentSql);
        _pending.Complete(_pending.WorstCase);
    }

    /// <summary>Returns whether rows may have been read unseen. Call this before a synchronous read.</summary>
    /// <remarks>
    /// For a query that ends in <c>GroupBy</c>, EF Core reads the first row through its own reader, and all others
    /// directly from the driver's. It has then already passed the last row when it uses its own reader again.
    /// </remarks>
    public bool MayHaveMissedRows(DbDataReader reader)
    {
        if (_rowCount != 1 || !_footprint.IsOrdered) return false;

        // The check below needs a reader that throws if a column is read after the last row. That of MySql.Data
        // returns the last row instead, so only the providers that are known to throw use the check.
        bool showsEnd =
            ProviderNames.Of(_context) is ProviderNames.PostgreSql or ProviderNames.Sqlite or ProviderNames.SqlServer;
        if (_isBuffered || !showsEnd) return true;
        try
        {
            reader.IsDBNull(0);
            return false;
        }
        catch (InvalidOperationException)
        {
            return true;
        }
    }

    /// <summary>Records the current row.</summary>
    public void OnRow(DbDataReader reader)
    {
        _rowCount++;
        _values!.Add(reader);
    }

    /// <summary>Records that the result has no rows besides those of <see cref="OnRow"/>.</summary>
    public void OnEnd() => _values!.IsComplete = true;

    /// <summary>Gives the factory the exact dependency. The reader must be disposed, and the connection open.</summary>
    /// <param name="isAsync">False to return a completed task.</param>
    /// <exception cref="DbException">The query that examines the open transaction has failed.</exception>
    public async Task CompleteAsync(bool isAsync)
    {
        DbConnection connection = _context.GetOwnConnection();
        if (_isInTransaction && !await IsTransactionCleanAsync(connection, isAsync))
        {
            Abandon();
            return;
        }

        if (_footprint.Reads is null) _footprint.AddReturned(_factory, _sentSql);
        string database = connection.Database;
        EntityInspector models = _context.GetService<EntityInspector>();
        var names = new DatabaseTags(database);
        _footprint.AddTags(_factory, names, _values!, table => models.HasOtherKey(table, database));
        _pending.Complete(Dependency.None with { ExpiresAt = _expiresAt, Reads = _reads });
    }

    // Only an open connection to several hosts knows its server.
    private TableStamp[] GetStamps(DbConnection connection)
    {
        if (_context.GetService<TableAccountant>().Use(connection) is not { } monitor) return [];
        if (_footprint.Reads is { } reads)
        {
            return TableAccountant.GetStamps(_factory, monitor.Address, reads.Select(read => read.Table.Name));
        }

        // Such a query can read a clock, a sequence or another database, whose changes no counter shows.
        _factory.Add(Dependency.None with { Notice = UnknownTables });
        return [];
    }

    // Examines the transaction and the clock, and returns the dependency that covers any result.
    private Dependency Assess(DbConnection connection)
    {
        _isInTransaction = OpenTransactions.Contains(_context);
        _transaction = _context.Database.CurrentTransaction;
        _expiresAt = DatabaseClock.GetExpiration(_footprint.ReadsClock || _hasTimeParameter, _factory);
        string[] tags = _footprint.GetTableTags(new DatabaseTags(connection.Database));
        if (!_isInTransaction) return new Dependency(tags, _expiresAt) { Reads = _reads };

        var unproven = Dependency.Unshareable(
            "transaction",
            $"The factory read through a {_context.GetType().Name} in an open transaction, so it may have seen "
            + "uncommitted or old data. Such a read is cached only while PostgreSQL accounts for its tables, and only "
            + "before the transaction writes, at READ COMMITTED.");
        return unproven with { Tags = tags };
    }

    // Returns whether the command has seen only committed data, in a snapshot from after the start of the factory.
    private async Task<bool> IsTransactionCleanAsync(DbConnection connection, bool isAsync)
    {
        if (_reads.Stamps.Length == 0 || connection.State is not ConnectionState.Open) return false;

        // A buffered result can outlive its transaction.
        if (_context.Database.CurrentTransaction != _transaction || !OpenTransactions.Contains(_context)) return false;
        if (_context.GetService<TransactionTracker>().HasWritten(_context)) return false;
        return await TransactionProof.IsCleanAsync(_context, _factory.StartedAt, _use, isAsync);
    }
}
