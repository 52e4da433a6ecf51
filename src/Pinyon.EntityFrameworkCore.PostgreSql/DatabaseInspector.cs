using System.Globalization;
using Npgsql;
using Pinyon.EntityFrameworkCore.Counters;

namespace Pinyon.EntityFrameworkCore.PostgreSql;

/// <summary>Runs a listener's ordinary SQL queries, none of which changes the database.</summary>
internal sealed class DatabaseInspector(FollowedDatabase database) : IAsyncDisposable
{
    private const string ServerProblemQuery = """
        SELECT CASE
            WHEN pg_is_in_recovery() THEN
                'The server is a standby; set the listener''s ConnectionString to the primary.'
            WHEN current_setting('wal_level') <> 'logical'
                AND current_setting('rds.logical_replication', true) IS NOT NULL THEN
                'The wal_level is too low; set rds.logical_replication to 1 in the parameter group, and reboot.'
            WHEN current_setting('wal_level') <> 'logical' THEN
                'The wal_level is too low; run "ALTER SYSTEM SET wal_level = logical" and restart PostgreSQL.'
            WHEN current_setting('synchronous_standby_names') ~* '\*|\mpinyon\M' THEN
                'The listener would count as a synchronous standby; list only the real standbys by name in '
                || 'synchronous_standby_names.'
            WHEN EXISTS (SELECT FROM pg_publication WHERE pubname = $1
                AND NOT (pubinsert AND pubupdate AND pubdelete AND pubtruncate)) THEN
                format('The publication %I omits some kinds of change; set the listener''s Publication to a new '
                || 'name.', $1)
        END
        """;

    // On Amazon RDS, nobody may grant the attribute REPLICATION.
    private const string ReplicationGrantQuery = """
        SELECT format(CASE WHEN to_regrole('rds_replication') IS NULL THEN 'ALTER ROLE %I REPLICATION;'
            ELSE 'GRANT rds_replication TO %I;' END, session_user)
        """;

    // Updates of a published table fail if the table, or one of its partitions, has no replica identity. Since
    // PostgreSQL 18, they also fail if that identity has a generated column that the publication omits. ONLY excludes
    // the tables that inherit from a table, which may have no identity. to_jsonb reads columns that old versions lack.
    private const string PublicationProblemQuery = """
        WITH publication AS (SELECT * FROM pg_publication WHERE pubname = $1),
        model AS (
            SELECT DISTINCT c.oid::regclass::text AS name, c.relkind, p.pubname IS NOT NULL AS is_published,
                to_jsonb(p) ->> 'rowfilter' IS NOT NULL AS is_filtered,
                (SELECT bool_and(part.relpersistence = 'p' AND (part.relreplident = 'f' OR EXISTS (
                        SELECT FROM pg_index WHERE indrelid = part.oid AND indimmediate AND indisvalid
                        AND CASE part.relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END)))
                    FROM pg_class part
                    WHERE part.oid = ANY (ARRAY(SELECT relid::oid FROM pg_partition_tree(c.oid)) || c.oid)
                ) AS has_identity,
                current_setting('server_version_num')::int >= 180000 AND EXISTS (
                    SELECT FROM pg_class part JOIN pg_attribute a ON a.attrelid = part.oid
                    WHERE part.oid = ANY (ARRAY(SELECT relid::oid FROM pg_partition_tree(c.oid)) || c.oid)
                    AND part.relkind = 'r' AND a.attgenerated <> '' AND NOT a.attisdropped
                    AND (part.relreplident = 'f' OR EXISTS (
                        SELECT FROM pg_index WHERE indrelid = part.oid AND a.attnum = ANY (indkey[:indnkeyatts - 1])
                        AND CASE part.relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END))
                    AND NOT coalesce(to_jsonb(p) -> 'attnames' ? a.attname::text, a.attgenerated = 's'
                        AND EXISTS (SELECT FROM publication own WHERE to_jsonb(own) ->> 'pubgencols' = 's'))
                ) AS omits_generated
            FROM unnest($2, $3) AS t(schema_name, table_name)
            JOIN pg_class c ON c.relname = table_name AND c.relkind IN ('r', 'p')
            JOIN pg_namespace n ON n.oid = c.relnamespace AND (n.nspname = schema_name OR schema_name IS NULL
                AND pg_table_is_visible(c.oid))
            LEFT JOIN pg_publication_tables p ON (p.pubname, p.schemaname, p.tablename) = ($1, n.nspname, c.relname)),
        problems AS (
            SELECT string_agg('ONLY ' || name, ', ' ORDER BY name)
                    FILTER (WHERE has_identity AND NOT omits_generated AND NOT is_published) AS missing,
                string_agg(name, ', ' ORDER BY name) FILTER (WHERE omits_generated AND is_published) AS broken,
                string_agg(name, ', ' ORDER BY name) FILTER (WHERE omits_generated) AS generated,
                string_agg(name, ', ' ORDER BY name) FILTER (WHERE NOT has_identity AND NOT is_published) AS unfit,
                string_agg(name, ', ' ORDER BY name) FILTER (WHERE is_filtered) AS filtered,
                bool_or(relkind = 'p') AS has_partitions
            FROM model)
        SELECT CASE
            WHEN NOT EXISTS (SELECT FROM publication) THEN
                format('The publication %1$I does not exist; run: CREATE PUBLICATION %1$I%2$s%3$s;', $1,
                    ' FOR TABLE ' || missing, CASE WHEN has_partitions THEN ' WITH (publish_via_partition_root)' END)
            WHEN broken IS NOT NULL THEN
                format('PostgreSQL refuses updates and deletes of %s, because the replica identity has a generated '
                    || 'column that the publication %I omits; %s', broken, $1, $4)
            WHEN has_partitions AND NOT (SELECT pubviaroot FROM publication) THEN
                format('Partitioned tables are not followed; run: ALTER PUBLICATION %I SET '
                    || '(publish_via_partition_root);', $1)
            WHEN missing IS NOT NULL THEN
                format('Some tables are not followed; run: ALTER PUBLICATION %I ADD TABLE %s;', $1, missing)
            WHEN filtered IS NOT NULL THEN
                format('Some rows of %s are not followed; remove the row filters from the publication %I.',
                    filtered, $1)
            WHEN unfit IS NOT NULL THEN
                format('Changes to %s are not followed; a table must be logged, and have a primary key or another '
                    || 'replica identity, before it can be published.', unfit)
            WHEN generated IS NOT NULL THEN
                format('Changes to %s are not followed, and publishing them would make updates fail, because the '
                    || 'replica identity has a generated column; %s', generated, $4)
        END
        FROM problems
        """;

    private const string GeneratedColumnFix = "use REPLICA IDENTITY DEFAULT with a primary key that has no such "
        + "column, or, for a stored column, set the publication's publish_generated_columns to stored.";

    // The row versions (xmin) of the catalogs reveal even a table that was removed and added again between two checks.
    private const string PublicationVersionQuery = """
        SELECT md5(concat(xmin, ARRAY(SELECT xmin::text FROM pg_publication_rel WHERE prpubid = p.oid ORDER BY oid),
            ARRAY(SELECT relid FROM pg_get_publication_tables(pubname) JOIN pg_class c ON c.oid = relid
                WHERE relname <> ALL ($2) ORDER BY relid)))
        FROM pg_publication p WHERE pubname = $1
        """;

    private const string StateQuery = $"""
        SELECT ({ServerProblemQuery}), pg_current_snapshot()::text,
            (SELECT ARRAY[restart_lsn - '0/0', pg_current_wal_flush_lsn() - '0/0']
                FROM pg_replication_slots WHERE slot_name = $2)
        """;

    private const string RunningTransactionsQuery = """
        SELECT ARRAY(SELECT backend_xid FROM pg_stat_activity
            WHERE backend_xid IS NOT NULL AND datname = current_database())
        """;

    private NpgsqlDataSource? _source;

    private string Publication => database.Options.Publication;

    /// <summary>Selects the server of all later queries.</summary>
    public async Task<PrimaryServer> SelectPrimaryAsync(CancellationToken token)
    {
        PrimaryServer primary = await PrimaryServer.SelectAsync(database, token);

        // Planning the queries of the catalog costs far more than running them.
        _source = primary.CreateDataSource(settings =>
        {
            settings.MaxAutoPrepare = 8;
            settings.AutoPrepareMinUsages = 2;
            settings.Options += " -c plan_cache_mode=force_generic_plan -c jit=off";
        });
        return primary;
    }

    /// <summary>Returns the text by which accounting identifies the database.</summary>
    public Task<string?> GetIdentityAsync(CancellationToken token) =>
        QueryAsync<string>($"SELECT {CounterReader.DatabaseIdentity}", [], token);

    /// <summary>Returns the SQL that lets the listener's role use replication.</summary>
    public Task<string?> GetReplicationGrantAsync(CancellationToken token) =>
        QueryAsync<string>(ReplicationGrantQuery, [], token);

    /// <summary>Returns the state of the server, and of a slot that need not exist.</summary>
    public async Task<ServerState> GetStateAsync(string slot, CancellationToken token)
    {
        await using NpgsqlCommand command = CreateCommand(StateQuery, [Publication, slot]);
        await using NpgsqlDataReader row = await command.ExecuteReaderAsync(token);
        await row.ReadAsync(token);
        decimal[] positions = row.GetValue(2) as decimal[] ?? [0, 0];
        return new ServerState(row.GetValue(0) as string, row.GetString(1), (ulong)positions[0], (ulong)positions[1]);
    }

    /// <summary>Returns a sentence with the fix if the publication lacks rows of the model's tables, or null.</summary>
    public Task<string?> FindPublicationProblemAsync(CancellationToken token)
    {
        string?[] schemas = Array.ConvertAll(database.Tables, table => table.Schema);
        string[] names = Array.ConvertAll(database.Tables, table => table.Name);
        return QueryAsync<string>(PublicationProblemQuery, [Publication, schemas, names, GeneratedColumnFix], token);
    }

    /// <summary>Returns a text that changes when the publication is altered, or null if it does not exist.</summary>
    public Task<string?> GetPublicationVersionAsync(CancellationToken token) =>
        QueryAsync<string>(PublicationVersionQuery, [Publication, database.MemberTables], token);

    /// <summary>Returns the IDs of the transactions that have written, and that queries cannot see yet.</summary>
    public async Task<uint[]> GetRunningTransactionsAsync(CancellationToken token) =>
        (await QueryAsync<uint[]>(RunningTransactionsQuery, [], token))!;

    /// <summary>Returns a function that tells whether all later queries see the outcome of a transaction.</summary>
    public async Task<Func<uint, bool>> GetVisibilityAsync(CancellationToken token)
    {
        // A snapshot is "oldest running ID:first unfinished ID:running IDs". The log has the low 32 bits of each ID.
        string snapshot = (await QueryAsync<string>("SELECT pg_current_snapshot()::text", [], token))!;
        uint[] ids = [.. snapshot.Split([':', ','], StringSplitOptions.RemoveEmptyEntries)
            .Select(id => (uint)ulong.Parse(id, CultureInfo.InvariantCulture))];
        uint firstUnfinished = ids[1];
        HashSet<uint> running = [.. ids[2..]];
        return id => (int)(id - firstUnfinished) < 0 && !running.Contains(id);
    }

    public ValueTask DisposeAsync() => _source?.DisposeAsync() ?? default;

    private async Task<T?> QueryAsync<T>(string sql, object[] arguments, CancellationToken token)
        where T : class
    {
        await using NpgsqlCommand command = CreateCommand(sql, arguments);
        return await command.ExecuteScalarAsync(token) as T;
    }

    private NpgsqlCommand CreateCommand(string sql, object[] arguments)
    {
        NpgsqlCommand command = _source!.CreateCommand(sql);
        foreach (object argument in arguments) command.Parameters.AddWithValue(argument);
        return command;
    }
}

/// <summary>The result of <see cref="DatabaseInspector.GetStateAsync"/>.</summary>
/// <param name="Problem">A sentence with the fix for a setting that prevents listening, or null.</param>
/// <param name="Snapshot">A text that changes whenever a write transaction of the server ends.</param>
/// <param name="RetainedFrom">The position from which the slot retains the log, or 0 without a slot.</param>
/// <param name="LogEnd">The end of the log, or 0 without a slot.</param>
internal sealed record ServerState(string? Problem, string Snapshot, ulong RetainedFrom, ulong LogEnd);
