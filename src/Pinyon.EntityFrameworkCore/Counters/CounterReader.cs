using System.Data.Common;
using System.Globalization;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.EntityFrameworkCore.Accounting;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// Reads the counters and the catalog of one PostgreSQL database, on a connection outside the application's pool. The
/// queries need no right and no session state, and lock none of the application's tables. Not thread-safe.
/// </summary>
/// <remarks>The queries are not prepared, because a pooler can give each transaction another session.</remarks>
/// <param name="address">The database.</param>
/// <param name="memberTables">The names of the tables of database discovery, which are left out.</param>
internal sealed class CounterReader(DatabaseAddress address, string[] memberTables) : IAsyncDisposable
{
    /// <summary>The SQL for a text that differs between all servers, and between all runs of one.</summary>
    public const string ServerRun = "extract(epoch FROM pg_postmaster_start_time())::text";

    /// <summary>The SQL for a text that identifies the current database in this run of its server.</summary>
    public const string DatabaseIdentity =
        $"{ServerRun} || ' ' || (SELECT oid FROM pg_database WHERE datname = current_database())";

    /// <summary>The first version of PostgreSQL in which a session can publish its counters at once.</summary>
    public const int MinVersion = 15;

    // The objects of users have IDs from 16384.
    private const string Relations = """
        WITH own AS (SELECT * FROM pg_class WHERE oid >= 16384 AND relkind IN ('r', 'p', 'v', 'm', 'f', 'c')
            AND relpersistence <> 't' AND relname <> ALL (string_to_array(@members, chr(10))))
        """;

    // Each change to a row of a catalog gives the row a new xmin. TRUNCATE does that in pg_class, too.
    private const string CatalogVersionQuery = $"""
        {Relations},
        schemas AS (SELECT oid, xmin FROM pg_namespace WHERE nspname !~ '^pg_')
        SELECT concat_ws(' ', count(*), sum(version::text::int8), (SELECT sum(hashtext(
            concat_ws(' ', oid, relname, relnamespace, relrowsecurity, relforcerowsecurity))) FROM own))
        FROM (SELECT xmin FROM pg_attribute WHERE attnum > 0 AND attrelid IN (SELECT oid FROM own)
            UNION ALL SELECT xmin FROM pg_rewrite WHERE ev_class IN (SELECT oid FROM own)
            UNION ALL SELECT xmin FROM pg_trigger WHERE tgrelid IN (SELECT oid FROM own)
            UNION ALL SELECT xmin FROM pg_policy WHERE polrelid IN (SELECT oid FROM own)
            UNION ALL SELECT xmin FROM pg_inherits WHERE inhrelid IN (SELECT oid FROM own)
            UNION ALL SELECT xmin FROM pg_proc WHERE oid >= 16384 AND pronamespace IN (SELECT oid FROM schemas)
            UNION ALL SELECT xmin FROM pg_enum
            UNION ALL SELECT srrelid::text::xid FROM pg_subscription_rel
            UNION ALL SELECT xmin FROM schemas) AS versions (version)
        """;

    // The version takes a millisecond to plan, and this hash a quarter of that. It changes whenever the version does,
    // but also with indexes, temporary tables and TRUNCATE.
    private const string CatalogHash = """
        hashtextextended(concat(
            ARRAY(SELECT xmin FROM pg_class WHERE oid >= '16384'),
            ARRAY(SELECT xmin FROM pg_attribute WHERE attrelid >= '16384' AND attnum > '0'),
            ARRAY(SELECT xmin FROM pg_rewrite WHERE ev_class >= '16384'),
            ARRAY(SELECT xmin FROM pg_trigger WHERE tgrelid >= '16384'),
            ARRAY(SELECT xmin FROM pg_policy), ARRAY(SELECT xmin FROM pg_inherits),
            ARRAY(SELECT xmin FROM pg_proc WHERE oid >= '16384'),
            ARRAY(SELECT xmin FROM pg_enum), ARRAY(SELECT xmin FROM pg_namespace),
            ARRAY(SELECT srrelid FROM pg_subscription_rel)), 0)
        """;

    // Servers that imitate or distribute PostgreSQL report one of its version numbers, but not in its exact words.
    private const string RecognitionQuery = """
        SELECT version() ~ '^PostgreSQL [0-9][0-9a-z.]*[ ,].*compiled by .*, [0-9]+-bit$'
        """;

    // Any role sees the database, the role and the locks of a session, and each transaction locks its virtual ID. The
    // workers of autovacuum have no role. In a procedure, the statement is older than its transaction.
    private const string BusySessionsQuery = """
        SELECT pid, CASE WHEN is_shown AND xact_start IS NOT NULL
            THEN (extract(epoch FROM clock_timestamp() - least(xact_start, query_start)) * 1000)::int8 END
        FROM pg_stat_get_activity(NULL),
            LATERAL (SELECT backend_type = 'client backend' AND state <> 'disabled') AS details (is_shown)
        WHERE datid = (SELECT oid FROM pg_database WHERE datname = current_database())
            AND usesysid IS NOT NULL AND pid <> pg_backend_pid()
            AND CASE WHEN is_shown THEN state <> 'idle'
                ELSE pid IN (SELECT pid FROM pg_lock_status() WHERE locktype = 'virtualxid') END
        """;

    // A statement takes its snapshot before it reads the counters. The recovery from a crash resets them without a new
    // run of the server, and shows in the time at which those of the background writer were reset.
    private const string ReadingColumns = $"""
        current_setting('transaction_isolation') = 'read committed',
        {HostList.IsPassedOverSql},
        current_setting('track_counts')::bool AND NOT EXISTS (SELECT FROM pg_extension WHERE extname = 'citus'),
        {ServerRun} || ' ' || oid,
        concat(extract(epoch FROM pg_stat_get_db_stat_reset_time(oid)), ' ',
            extract(epoch FROM pg_stat_get_bgwriter_stat_reset_time())),
        {CatalogHash},
        pg_current_snapshot()::text,
        array_to_string(ARRAY(SELECT concat_ws(' ', oid, relfilenode,
                pg_stat_get_tuples_inserted(oid) + pg_stat_get_tuples_updated(oid) + pg_stat_get_tuples_deleted(oid))
            FROM pg_class WHERE oid >= '16384' AND relkind IN ('r', 'm')), ' ')
        """;

    private const string ReadingEnd =
        "FROM pg_database WHERE datname = current_database(); SELECT pg_current_snapshot()::text";

    // The sessions come first, because one that is no longer busy has published its counts.
    private const string ReadingStart = $"{BusySessionsQuery}; SELECT {ReadingColumns}";
    private const string ReadingQuery = $"{ReadingStart} {ReadingEnd}";
    private const string VersionedReadingQuery = $"{ReadingStart}, ({CatalogVersionQuery}) {ReadingEnd}";

    // The heap is the access method with the ID 2. A function that is not immutable can read any table. A domain has
    // the output function of its base type. A dropped column has no type.
    private const string CatalogQuery = $"""
        BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
        {CatalogVersionQuery};
        {Relations}
        SELECT oid::int8, relname::text,
            CASE WHEN relkind = 'v' THEN 'View' WHEN relkind = 'p' THEN 'Partitioned'
                WHEN relkind = 'r' AND relam = 2 THEN 'Counted' ELSE 'Uncounted' END,
            relispartition, relhasrules OR EXISTS (SELECT FROM pg_trigger WHERE tgrelid = own.oid AND NOT tgisinternal),
            EXISTS (SELECT FROM pg_trigger WHERE tgrelid = own.oid AND tgenabled IN ('R', 'A')),
            oid IN (SELECT srrelid FROM pg_subscription_rel)
        FROM own WHERE relkind <> 'c';
        {Relations}
        SELECT attrelid::int8, attname::text
        FROM own JOIN pg_attribute ON attrelid = own.oid JOIN pg_type t ON t.oid = atttypid
        WHERE relkind IN ('r', 'p') AND NOT relispartition AND attnum > 0
            AND typoutput IN ('int2out'::regproc, 'int4out'::regproc, 'int8out'::regproc, 'uuid_out'::regproc);
        SELECT inhparent::int8, inhrelid::int8 FROM pg_inherits;
        SELECT confrelid::int8, conrelid::int8 FROM pg_constraint
        WHERE contype = 'f' AND (confdeltype NOT IN ('a', 'r') OR confupdtype NOT IN ('a', 'r'));
        SELECT DISTINCT reader::int8, CASE WHEN refclassid = 'pg_class'::regclass THEN refobjid::int8 ELSE 0 END
        FROM (SELECT r.tableoid, r.oid, ev_class FROM pg_rewrite r JOIN pg_class c ON c.oid = ev_class
                WHERE relkind = 'v' AND ev_type = '1'
            UNION ALL SELECT tableoid, oid, polrelid FROM pg_policy) AS readers (catalog_id, id, reader)
        JOIN pg_depend ON classid = catalog_id AND objid = id
        WHERE refclassid = 'pg_class'::regclass AND refobjid <> reader OR refclassid = 'pg_proc'::regclass
            AND EXISTS (SELECT FROM pg_proc WHERE oid = refobjid AND provolatile <> 'i');
        COMMIT
        """;

    private readonly BusySessions _busySessions = new();
    private DbConnection? _connection;
    private (string Version, TableCatalog Catalog)? _catalog;

    /// <summary>The identity and <see cref="CatalogHash"/> at the last check of the catalog's version.</summary>
    private (string Identity, long Hash)? _verified;

    /// <summary>Whether the default isolation level would give both statements of a reading one snapshot.</summary>
    private bool _needsTransaction;

    /// <summary>The reasons to check the <see cref="Functions"/> that no successful check has answered yet.</summary>
    private int _functionDoubts = 1;

    /// <summary>A closed connection of the application, whose settings and credentials this reader uses.</summary>
    public required DbConnection Template { get; set; }

    /// <summary>The hosts among which the application has chosen this server, or null if it has no choice.</summary>
    public HostList? Hosts { get; set; }

    /// <summary>The result of <see cref="DatabaseIdentity"/> in the latest reading.</summary>
    public string Identity { get; private set; } = "";

    /// <summary>The functions that writes can call, or null until a reading has checked them.</summary>
    public ProbeFunctions? Functions
    {
        get => Volatile.Read(ref _functionDoubts) == 0 ? field : null;
        private set;
    }

    /// <summary>Returns the <see cref="CounterReading.Database"/> of a <see cref="DatabaseIdentity"/>.</summary>
    public static ulong GetDatabaseId(string identity, string name) =>
        StableHash.OfName($"{identity} {TableCatalog.Normalize(name)}");

    /// <summary>Reads the counters.</summary>
    /// <param name="getTimes">Returns the start and the end of the validity of a reading that begins now.</param>
    /// <param name="token">Cancels the reading.</param>
    /// <exception cref="UncountedException">The server cannot account for its changes.</exception>
    public async Task<CounterReading> ReadAsync(
        Func<(long StartedAt, long ValidUntil)> getTimes, CancellationToken token)
    {
        // The server or a firewall may have closed a connection that was idle.
        for (bool mayRetry = _connection is not null; ; mayRetry = false)
        {
            try
            {
                _connection ??= await ConnectAsync(token);
                await CheckFunctionsAsync(token);
                while (true)
                {
                    _catalog ??= await ReadCatalogAsync(token);
                    if (await TryReadCountersAsync(getTimes(), token) is { } reading) return reading;
                }
            }
            catch (Exception exception)
            {
                await DisposeAsync();
                if (!mayRetry || exception is not DbException) throw;
            }
        }
    }

    /// <summary>Makes the next reading check the <see cref="Functions"/> again. This method is thread-safe.</summary>
    public void ForgetFunctions() => Interlocked.Increment(ref _functionDoubts);

    /// <summary>Closes the connection. A further reading opens another one.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_connection is not { } connection) return;

        _connection = null;
        await connection.DisposeAsync();
    }

    private static async Task<string> ReadTextAsync(DbDataReader rows, CancellationToken token)
    {
        await rows.ReadAsync(token);
        string text = rows.GetString(0);
        await rows.NextResultAsync(token);
        return text;
    }

    private static async Task<List<(int, long?)>> ReadSessionsAsync(DbDataReader rows, CancellationToken token)
    {
        List<(int, long?)> sessions = [];
        while (await rows.ReadAsync(token)) sessions.Add((rows.GetInt32(0), rows.GetValue(1) as long?));
        await rows.NextResultAsync(token);
        return sessions;
    }

    // The text has three numbers for each table: its ID, its file and its rows.
    private static Dictionary<uint, TableCounter> ParseCounters(string text) => text
        .Split(' ', StringSplitOptions.RemoveEmptyEntries)
        .Select(number => long.Parse(number, CultureInfo.InvariantCulture))
        .Chunk(3)
        .ToDictionary(table => (uint)table[0], table => new TableCounter(Rows: table[2], File: (uint)table[1]));

    private async Task<DbConnection> ConnectAsync(CancellationToken token)
    {
        string host = address.GetHostSettings();
        DbConnection connection = await NpgsqlDriver.OpenSideConnectionAsync(Template, host, token);
        try
        {
            string major = string.Concat(connection.ServerVersion.TakeWhile(char.IsAsciiDigit));
            bool isRecent = int.TryParse(major, CultureInfo.InvariantCulture, out int version) && version >= MinVersion;
            await using DbCommand recognition = connection.CreateCommand();
            recognition.CommandText = RecognitionQuery;
            bool isKnown = isRecent && await recognition.ExecuteScalarAsync(token) is true;
            return isKnown ? connection : throw new UncountedException(ShortLifeNotices.NoCounters);
        }
        catch (Exception)
        {
            await connection.DisposeAsync();
            throw;
        }
    }

    private async Task CheckFunctionsAsync(CancellationToken token)
    {
        int doubts = Volatile.Read(ref _functionDoubts);
        if (doubts == 0) return;

        Functions = await ProbeFunctions.ReadAsync(_connection!, token);
        Interlocked.Add(ref _functionDoubts, -doubts);
    }

    // Returns null if the reading must be repeated in another form, or with a newer catalog.
    private async Task<CounterReading?> TryReadCountersAsync(
        (long StartedAt, long ValidUntil) times, CancellationToken token)
    {
        string sql = _verified is null ? VersionedReadingQuery : ReadingQuery;
        if (_needsTransaction) sql = $"BEGIN ISOLATION LEVEL READ COMMITTED READ ONLY; {sql}; COMMIT";
        await using DbCommand command = CreateCommand(sql);
        await using DbDataReader rows = await command.ExecuteReaderAsync(token);
        long lag = _busySessions.Observe(await ReadSessionsAsync(rows, token), times.ValidUntil);
        await rows.ReadAsync(token);
        if (rows.GetBoolean(1)) throw new UncountedException(ShortLifeNotices.Standby);
        if (!rows.GetBoolean(2)) throw new UncountedException(ShortLifeNotices.CountersOff);
        if (!rows.GetBoolean(0))
        {
            _needsTransaction = true;
            return null;
        }

        string identity = rows.GetString(3);
        string resets = rows.GetString(4);
        (string version, TableCatalog catalog) = _catalog!.Value;
        (string, long) state = (identity, rows.GetInt64(5));
        if (_verified is null && rows.GetString(8) != version) _catalog = null;
        bool isCurrent = _verified is null ? _catalog is not null : _verified == state;
        _verified = isCurrent ? state : null;
        if (!isCurrent) return null;

        var before = Snapshot.Parse(rows.GetString(6));
        Dictionary<uint, TableCounter> counters = ParseCounters(rows.GetString(7));
        await rows.NextResultAsync(token);
        var after = Snapshot.Parse(await ReadTextAsync(rows, token));
        Identity = identity;
        ulong generation = StableHash.OfName($"{resets} {version}");
        return new CounterReading(GetDatabaseId(identity, address.Name), generation, catalog, before, counters, after)
        {
            StartedAt = times.StartedAt,
            ValidUntil = times.ValidUntil,
            Lag = lag,
        };
    }

    private async Task<(string Version, TableCatalog Catalog)> ReadCatalogAsync(CancellationToken token)
    {
        await using DbCommand command = CreateCommand(CatalogQuery);
        await using DbDataReader rows = await command.ExecuteReaderAsync(token);
        string version = await ReadTextAsync(rows, token);
        Dictionary<long, Relation> relations = [];
        while (await rows.ReadAsync(token))
        {
            RelationKind kind = Enum.Parse<RelationKind>(rows.GetString(2));
            relations[rows.GetInt64(0)] = new Relation((uint)rows.GetInt64(0), rows.GetString(1), kind)
            {
                IsPartition = rows.GetBoolean(3),
                HasTrigger = rows.GetBoolean(4),
                HasReplicaTrigger = rows.GetBoolean(5),
                IsSubscribed = rows.GetBoolean(6),
            };
        }

        await rows.NextResultAsync(token);
        while (await rows.ReadAsync(token))
        {
            relations.GetValueOrDefault(rows.GetInt64(0))?.TagColumns.Add(rows.GetString(1));
        }

        await ReadEdgesAsync(relation => relation.Children);
        await ReadEdgesAsync(relation => relation.Cascades);
        await ReadEdgesAsync(relation => relation.Reads);
        return (version, new TableCatalog(relations.Values));

        async Task ReadEdgesAsync(Func<Relation, List<uint>> getList)
        {
            await rows.NextResultAsync(token);
            while (await rows.ReadAsync(token))
            {
                Relation? from = relations.GetValueOrDefault(rows.GetInt64(0));
                if (from is not null) getList(from).Add((uint)rows.GetInt64(1));
            }
        }
    }

    private DbCommand CreateCommand(string sql)
    {
        DbCommand command = _connection!.CreateCommand();
        command.CommandText = sql;
        DbParameter members = command.CreateParameter();
        members.ParameterName = "members";
        members.Value = string.Join('\n', memberTables);
        command.Parameters.Add(members);
        HostList.AddParameter(command, Hosts);
        return command;
    }
}

/// <summary>Says that a server answers, but cannot account for its changes.</summary>
internal sealed class UncountedException(DependencyNotice notice) : Exception(notice.Message)
{
    public DependencyNotice Notice => notice;
}
