using System.Data.Common;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using MySqlConnector;
using Npgsql;
using Pinyon.Server.Loaders;
using Pinyon.Server.Loaders.Sql;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit.Processes;
using Pinyon.Values;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Runs the same tests against real SQLite, PostgreSQL, MariaDB and MySQL databases.</summary>
[Trait("Tier", "integration")]
public sealed class SqlLoaderTests(SqlLoaderTests.Databases databases) : IClassFixture<SqlLoaderTests.Databases>
{
    private const string ByKey = "SELECT v FROM t WHERE k = @key";
    private const string Endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n)";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    public static TheoryData<string> Kinds => ["sqlite", "postgres", "mariadb"];

    public static TheoryData<string> Servers => ["postgres", "mariadb"];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Keys_are_passed_as_query_parameters_and_cannot_inject_SQL(string kind)
    {
        using SqlLoader loader = await LoaderAsync(kind, ByKey + " -- a comment");

        (await TextAsync(loader, "Tom")).ShouldBe("630");
        (await TextAsync(loader, "empty")).ShouldBe("");
        (await TextAsync(loader, "松 's")).ShouldBe("松子");
        (await TextAsync(loader, "twice")).ShouldBe("Failed: The query returned more than one row for the key.");
        CacheKey[] missing = ["none", "null", "' OR ''='", "\\' OR 1=1 -- ", "Tom\0", new(new byte[] { 0xFF })];
        foreach (CacheKey key in missing) (await TextAsync(loader, key)).ShouldBe("NotFound: ", $"{key}");
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task Numeric_columns_work_as_keys_and_are_returned_as_text(string kind)
    {
        using SqlLoader loader = await LoaderAsync(kind, "SELECT id * -1.5 FROM t WHERE id = @key");

        (await TextAsync(loader, "3")).ShouldBe("-4.5");
        (await TextAsync(loader, "three")).ShouldBe("NotFound: ");
        (await TextAsync(loader, new string('9', 30))).ShouldBe("NotFound: ");
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task A_key_that_is_no_number_matches_no_row_of_a_numeric_column(string kind)
    {
        // Row 0 exists once in the first query, and twice in the second.
        using SqlLoader one = await LoaderAsync(
            kind, "SELECT 'row' FROM (SELECT CAST(id - 1 AS INTEGER) AS n FROM t) AS q WHERE n = @key");
        using SqlLoader two = await LoaderAsync(
            kind, "SELECT 'row' FROM (SELECT CAST(id % 3 AS INTEGER) AS n FROM t) AS q WHERE n = @key");
        string[] keys =
        [
            "Tom", "3abc", "3.4", "3,0", "3 4", "3'", " ", "松", "3松", "🌲", "\u00013", "3?", "\\",
            "3" + new string('x', 900),
        ];

        foreach (string key in keys)
        {
            (await TextAsync(one, key)).ShouldBe("NotFound: ", key);
            (await TextAsync(two, key)).ShouldBe("NotFound: ", key);
            (await TextAsync(one, "0")).ShouldBe("row");
            (await TextAsync(one, "3")).ShouldBe("row");
        }
    }

    [Theory]
    [InlineData("DATE '2020-02-29' = @key", "2020-02-29x", "2020-02-29")]
    [InlineData("id * 1e0 = @key", "1st", "1")]
    [InlineData("id = LOWER(@key)", "1ST", "1")]
    public async Task MariaDB_finds_no_row_for_a_key_that_it_converts_with_a_loss(
        string condition, string invalid, string valid)
    {
        using SqlLoader loader = await LoaderAsync("mariadb", $"SELECT v FROM t WHERE id = 1 AND {condition}");

        (await TextAsync(loader, invalid)).ShouldBe("NotFound: ");
        (await TextAsync(loader, valid)).ShouldBe("630");
    }

    [Theory]
    [InlineData("empty")]
    [InlineData("松 's")]
    public async Task MariaDB_may_convert_text_that_is_not_the_key(string key)
    {
        using SqlLoader loader = await LoaderAsync("mariadb", "SELECT v + 1 FROM t WHERE k = @key");

        (await TextAsync(loader, key)).ShouldBe("1");
    }

    [Fact]
    public async Task A_MariaDB_row_that_may_or_may_not_belong_to_the_key_fails_with_the_remedy()
    {
        using SqlLoader mixed = await LoaderAsync("mariadb", "SELECT v FROM t WHERE id = @key OR k = @key");
        using SqlLoader text = await LoaderAsync(
            "mariadb", "SELECT v FROM t WHERE CONCAT(id) = @key OR k = @key");
        using SqlLoader part = await LoaderAsync("mariadb", "SELECT v FROM t WHERE id = SUBSTRING(@key, 6)");

        (await TextAsync(part, "user:1")).ShouldBe("630");
        (await TextAsync(part, "user:1st")).ShouldContain("CONCAT(id) = @key");
        (await TextAsync(mixed, "1")).ShouldBe("630");
        (await TextAsync(mixed, "Ann")).ShouldBe("NotFound: ");
        (await TextAsync(mixed, "Tom")).ShouldContain("CONCAT(id) = @key");
        (await TextAsync(text, "Tom")).ShouldBe("630");
    }

    [Fact]
    public async Task A_row_is_cached_for_a_minute_by_default()
    {
        string file = (await databases.GetAsync("sqlite")).Connection;
        await using var node = new OriginNode($"sqlite:{file};jitter=0;query={ByKey}", new FakeTimeProvider());

        (await node.GetLifetimeAsync("Tom")).ShouldBe(60);
    }

    [Theory]
    [InlineData("sqlite", "x'00FF80'", "\0\u00FF\u0080")]
    [InlineData("postgres", "'\\x00FF80'::bytea", "\0\u00FF\u0080")]
    [InlineData("mariadb", "x'00FF80'", "\0\u00FF\u0080")]
    [InlineData("sqlite", "9007199254740993", "9007199254740993")]
    [InlineData("postgres", "DATE '2020-02-29'", "2020-02-29")]
    [InlineData("mariadb", "DATE '2020-02-29'", "2020-02-29")]
    [InlineData("postgres", "ARRAY[id, 2]", "{1,2}")]
    [InlineData("postgres", "jsonb_build_object('id', id)", """{"id": 1}""")]
    [InlineData("mariadb", "json_object('id', id)", """{"id": 1}""")]
    public async Task Other_column_types_load_as_raw_bytes_or_in_the_database_text_format(
        string kind, string column, string bytes)
    {
        using SqlLoader loader = await LoaderAsync(kind, $"SELECT {column} FROM t WHERE k = @key");

        LoadResult result = await LoadAsync(loader, "Tom", Cancellation);

        Encoding.Latin1.GetString(result.Bytes.Span).ShouldBe(bytes, result.Message);
    }

    [Theory]
    [MemberData(nameof(Kinds))]
    public async Task An_invalid_or_writing_query_fails_with_a_reason_and_changes_no_data(string kind)
    {
        (await OnceAsync(kind, "SELECT v FROM gone WHERE k = @key")).ShouldMatch("^Failed: The query failed: .*gone");
        (await OnceAsync(kind, "SELECT k, v FROM t WHERE k = @key")).ShouldContain("must return one column");
        (await OnceAsync(kind, "SELECT k, v FROM t WHERE v = @key")).ShouldContain("must return one column");
        (await OnceAsync(kind, "DELETE FROM t WHERE k = @key RETURNING v")).ShouldContain("syntax");
        (await OnceAsync(kind, ByKey + "; DELETE FROM t")).ShouldContain("syntax");
        (await OnceAsync(kind, ByKey)).ShouldBe("630");
    }

    [Theory]
    [InlineData("sqlite", $"{Endless} SELECT i FROM n WHERE @key <> ''")]
    [InlineData("postgres", $"{Endless} SELECT i FROM n WHERE @key <> ''")]
    [InlineData("mariadb", "SELECT seq FROM seq_1_to_9000000000000 WHERE @key <> ''")]
    public async Task A_query_with_endless_rows_fails_at_the_second_row(string kind, string query) =>
        (await OnceAsync(kind, query)).ShouldBe("Failed: The query returned more than one row for the key.");

    [Theory]
    [InlineData("sqlite", "SELECT zeroblob(@key)")]
    [InlineData("postgres", "SELECT repeat('x', @key)")]
    [InlineData("postgres", "SELECT repeat('x', @key)::bytea")]
    [InlineData("mariadb", "SELECT repeat('x', @key)")]
    public async Task A_value_over_the_size_limit_fails_the_load(string kind, string query)
    {
        using SqlLoader loader = await LoaderAsync(kind, query);

        (await TextAsync(loader, "101"))
            .ShouldBe(
            "Failed: The query's value has more than 100 bytes (max-value-size).");
        (await TextAsync(loader, "5000000"))
            .ShouldBe(
            "Failed: The query's value has more than 100 bytes (max-value-size).");
        (await TextAsync(loader, "100")).Length.ShouldBe(100);
    }

    [Theory]
    [InlineData("postgres", "pg_sleep", "pg_stat_activity WHERE wait_event = @key", "PgSleep")]
    [InlineData("mariadb", "sleep", "information_schema.processlist WHERE state = @key", "User sleep")]
    public async Task Cancelling_a_load_also_cancels_the_query_on_the_database_server(
        string kind, string sleep, string sleepers, string state)
    {
        using SqlLoader loader = await LoaderAsync(kind, $"SELECT {sleep}(@key)");
        using SqlLoader count = await LoaderAsync(kind, $"SELECT count(*) FROM {sleepers}");
        using var call = new CancellationTokenSource();
        Task<LoadResult> load = LoadAsync(loader, "1000", call.Token);
        while (await TextAsync(count, state) != "1") load.IsCompleted.ShouldBeFalse();

        await call.CancelAsync();

        await Should.ThrowAsync<OperationCanceledException>(load);
        (await TextAsync(count, state)).ShouldBe("0");
        (await LoadAsync(loader, "0", Cancellation)).Status.ShouldBe(LoadStatus.Found);
    }

    [Fact]
    public async Task Cancelling_an_endless_SQLite_query_releases_its_database_lock()
    {
        using SqlLoader loader = await LoaderAsync("sqlite", $"{Endless} SELECT max(i) FROM n, t WHERE k = @key");
        await using SqliteConnection writer = await WriterAsync();
        using var call = new CancellationTokenSource();
        Task<LoadResult> load = LoadAsync(loader, "Tom", call.Token);
        while (Execute(writer, "BEGIN EXCLUSIVE; COMMIT"))
        {
            load.IsCompleted.ShouldBeFalse();
            await Task.Delay(TimeSpan.FromMilliseconds(10), TimeProvider.System, Cancellation);
        }

        await call.CancelAsync();

        await Should.ThrowAsync<OperationCanceledException>(load);
        Execute(writer, "BEGIN EXCLUSIVE; COMMIT").ShouldBeTrue();
    }

    [Fact]
    public async Task A_load_fails_when_the_SQLite_database_stays_locked()
    {
        using SqlLoader loader = await LoaderAsync("sqlite", ByKey);
        await using SqliteConnection writer = await WriterAsync();
        Execute(writer, "BEGIN EXCLUSIVE").ShouldBeTrue();

        (await TextAsync(loader, "Tom")).ShouldContain("database is locked");
    }

    [Theory]
    [InlineData("postgres", "SELECT pg_backend_pid() FROM pg_sleep(@key)")]
    [InlineData("mariadb", "SELECT connection_id() + sleep(@key)")]
    public async Task Concurrent_loads_share_the_limited_connection_pool_of_the_group(string kind, string query)
    {
        using SqlLoader loader = await LoaderAsync(kind, query, text => text + ";Maximum Pool Size=50;Pooling=false");

        string[] connections = await Task.WhenAll(Enumerable.Range(0, 12).Select(_ => TextAsync(loader, "0.02")));

        connections.Select(int.Parse).Distinct().Count().ShouldBeInRange(1, 2);
    }

    [Fact]
    public async Task The_loader_reconnects_after_PostgreSQL_closes_an_idle_connection()
    {
        using SqlLoader loader = await LoaderAsync("postgres", "SELECT pg_backend_pid() WHERE @key <> ''");
        using SqlLoader closer = await LoaderAsync("postgres", "SELECT pg_terminate_backend(@key, 20000)");
        (await TextAsync(closer, await TextAsync(loader, "a"))).ShouldBe("t");

        (await TextAsync(loader, "a")).ShouldMatch(@"^\d+$");
    }

    [Fact]
    public async Task The_loader_reconnects_after_MariaDB_closes_all_idle_connections()
    {
        using SqlLoader loader = await LoaderAsync("mariadb", "SELECT connection_id() + sleep(@key)");
        HashSet<string> ids = [];
        while (ids.Count < 2) ids.UnionWith(await Task.WhenAll(TextAsync(loader, "0.1"), TextAsync(loader, "0.1")));
        await CommandMariaDbAsync(string.Concat(ids.Select(id => $"KILL {id};")));

        (await TextAsync(loader, "0")).ShouldMatch(@"^\d+$");
    }

    [Fact]
    public async Task A_query_that_terminates_its_own_connection_fails_the_load()
    {
        using SqlLoader loader = await LoaderAsync(
            "postgres", "SELECT pg_terminate_backend(pg_backend_pid()) WHERE @key <> ''");

        (await TextAsync(loader, "a")).ShouldContain("broke during the query");
    }

    [Fact]
    public async Task A_server_without_backslash_escapes_receives_the_key_unchanged()
    {
        using SqlLoader loader = await LoaderAsync("mariadb", "SELECT @key");
        await CommandMariaDbAsync("SET GLOBAL sql_mode = 'NO_BACKSLASH_ESCAPES'");

        string key = await TextAsync(loader, @"a\'b");

        await CommandMariaDbAsync("SET GLOBAL sql_mode = DEFAULT");
        key.ShouldBe(@"a\'b");
    }

    [Theory]
    [InlineData("SELECT v FROM t WHERE k LIKE '%@key%'", false)]
    [InlineData("SELECT 1 /* @key */ -- @key", false)]
    [InlineData("SELECT v FROM t WHERE k = 'it''s'||@key||'x'", true)]
    public void A_key_placeholder_in_quotes_or_comments_does_not_count_as_a_parameter(string query, bool isGood) =>
        SqlQuery.Parse(query, KeyTemplate.WholeKey).IsValid.ShouldBe(isGood);

    [Theory]
    [MemberData(nameof(Servers))]
    public async Task A_load_can_be_cancelled_when_the_network_stops_responding(string kind)
    {
        using var relay = new TcpListener(IPAddress.Loopback, 0);
        relay.Start();
        using SqlLoader loader = await LoaderAsync(
            kind, ByKey, text => $"{text};Port={((IPEndPoint)relay.LocalEndpoint).Port}", seconds: 3);
        Task<string> first = TextAsync(loader, "Tom");
        using TcpClient near = await relay.AcceptTcpClientAsync(Cancellation);
        using var far = new TcpClient("127.0.0.1", (await databases.GetAsync(kind)).Port);
        using var cut = new CancellationTokenSource();
        var copies = Task.WhenAll(
            near.GetStream().CopyToAsync(far.GetStream(), cut.Token),
            far.GetStream().CopyToAsync(near.GetStream(), cut.Token));
        (await first).ShouldBe("630");
        await cut.CancelAsync();
        await copies.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

        using var call = new CancellationTokenSource();
        Task<LoadResult> load = LoadAsync(loader, "Tom", call.Token);
        await near.GetStream().ReadExactlyAsync(new byte[1], Cancellation);
        await call.CancelAsync().WaitAsync(WaitTimeout, Cancellation);

        await Should.ThrowAsync<OperationCanceledException>(load);
    }

    [Theory]
    [MemberData(nameof(Servers))]
    public async Task A_connection_failure_states_the_reason_without_the_password(string kind)
    {
        const string Begin = "Failed: The database cannot be opened: ";
        const string Lost = $" Password={TestDatabase.Password}";   // without its semicolon

        (await WithAsync(";Password=wrong")).ShouldBe(Begin + "it refuses the user or the password.");
        (await WithAsync($";Username=jay{Lost}")).ShouldBe(Begin + "it refuses the user or the password.");
        (await WithAsync($";Database=shop{Lost}")).ShouldBe(Begin + "the server has no database of that name.");
        (await WithAsync($";Port={Ports.Next()}")).ShouldStartWith(Begin + "it is not reachable");
        (await WithAsync(";sslmode=verifyfull")).ShouldContain("TLS");

        Task<string> WithAsync(string more) => OnceAsync(kind, ByKey, text => text + more);
    }

    [Fact]
    public async Task A_load_fails_when_the_SQLite_file_is_missing() =>
        (await OnceAsync("sqlite", ByKey, file => file + "2"))
            .ShouldBe("Failed: The database cannot be opened: its file is missing or not readable.");

    [Theory]
    [InlineData("sqlite")]
    [InlineData("postgres")]
    [InlineData("mariadb")]
    [InlineData("mysql")]
    public async Task The_parts_of_a_key_are_separate_parameters(string kind)
    {
        using SqlLoader loader = await LoaderAsync(
            kind, "SELECT v FROM t WHERE k = @name AND id = @id", keys: "{unused}/{id}:{name}");

        (await TextAsync(loader, "v1/5:twice")).ShouldBe("a");
        (await TextAsync(loader, "v1/6:twice")).ShouldBe("b");
        (await TextAsync(loader, "v1/6:' OR ''='")).ShouldBe("NotFound: ");
        (await TextAsync(loader, "twice")).ShouldBe("NotFound: ");
        (await TextAsync(loader, "v1/6th:twice")).ShouldMatch("^NotFound|CONCAT");
    }

    [Theory]
    [InlineData("sqlite", "v, json_array('pupil:' || id, 'all pupils') AS tags", null)]
    [InlineData("postgres", "v, ARRAY['pupil:' || id, 'all pupils'] AS tags", null)]
    [InlineData("postgres", "to_jsonb(id), json_build_array('pupil:1', 'all pupils') AS tags", "application/json")]
    [InlineData("mariadb", "v, json_array(CONCAT('pupil:', id), 'all pupils') AS Tags", null)]
    [InlineData("mysql", "json_object('id', id), json_array('pupil:1', 'all pupils') AS tags", "application/json")]
    public async Task A_second_column_has_the_tags_and_a_JSON_column_its_content_type(
        string kind, string columns, string? contentType)
    {
        using SqlLoader loader = await LoaderAsync(kind, $"SELECT {columns} FROM t WHERE k = @key");

        LoadResult result = await LoadAsync(loader, "Tom", Cancellation);

        result.Tags.ShouldBe(["pupil:1", "all pupils"], result.Message);
        (result.IsCacheable, result.ContentType).ShouldBe((true, contentType));
    }

    [Theory]
    [InlineData("postgres")]
    [InlineData("mysql")]
    public async Task A_value_whose_tag_column_is_too_long_is_not_cached(string kind)
    {
        using SqlLoader loader = await LoaderAsync(kind, "SELECT v, repeat('a ', 20000) AS tags FROM t WHERE k = @key");

        LoadResult result = await LoadAsync(loader, "Tom", Cancellation);

        (result.Status, result.IsCacheable).ShouldBe((LoadStatus.Found, false), result.Message);
    }

    [Theory]
    [InlineData("mariadb")]
    [InlineData("mysql")]
    public async Task A_server_without_autocommit_shows_each_change_and_allows_altering_the_table(string kind)
    {
        await CommandAsync(kind, "CREATE TABLE u (k INT, v INT); INSERT INTO u VALUES (1, 1); SET GLOBAL autocommit=0");
        using SqlLoader loader = await LoaderAsync(kind, "SELECT v FROM u WHERE k = @key");
        string before = await TextAsync(loader, "1");
        await CommandAsync(kind, "SET GLOBAL autocommit = 1; UPDATE u SET v = 2; COMMIT");

        (before, await TextAsync(loader, "1")).ShouldBe(("1", "2"));
        await CommandAsync(kind, "SET lock_wait_timeout = 5; ALTER TABLE u ADD COLUMN w INT");
    }

    [Theory]
    [InlineData("postgres", "require", "CREATE USER ann PASSWORD 'old'", "ALTER USER ann PASSWORD 'n@w/#;'")]
    [InlineData("mysql", "REQUIRED", "CREATE USER ann IDENTIFIED BY 'old'", "ALTER USER ann IDENTIFIED BY 'n@w/#;'")]
    public async Task A_URL_whose_password_is_replaced_in_its_file_is_used_without_a_restart(
        string kind, string sslMode, string create, string change)
    {
        await CommandAsync(kind, create);
        string server = $"127.0.0.1:{(await databases.GetAsync(kind)).Port}/{(kind is "postgres" ? "shop" : "")}";
        using TestMachine machine = new TestMachine().WithFile("url", $"{kind}://ann:old@{server}?sslmode={sslMode}\n");
        var time = new FakeTimeProvider();
        await using var node = new OriginNode(machine, $"g={kind};connection-file=url;query=SELECT @key", time);
        await CommandAsync(kind, change);
        (await node.GetAsync("a")).ShouldBe("LoadFailed");

        machine.WithFile("url", $"{kind}://ann:n%40w%2F%23%3B@{server}?sslmode={sslMode}");
        time.Advance(TimeSpan.FromSeconds(2));

        (await node.GetAsync("a")).ShouldBe("a");
    }

    private static bool Execute(SqliteConnection writer, string sql) =>
        SQLitePCL.raw.sqlite3_exec(writer.Handle, sql) == 0;

    private static Task<LoadResult> LoadAsync(SqlLoader loader, CacheKey key, CancellationToken call) =>
        Task.Run(() => loader.LoadAsync(key, new LoadContext("g", isRefresh: false), call).AsTask(), Cancellation)
            .WaitAsync(WaitTimeout, Cancellation);

    private static async Task<string> TextAsync(SqlLoader loader, CacheKey key)
    {
        LoadResult got = await LoadAsync(loader, key, Cancellation);
        return got.Status == LoadStatus.Found
            ? Encoding.UTF8.GetString(got.Bytes.Span) : $"{got.Status}: {got.Message}";
    }

    private Task CommandMariaDbAsync(string sql) => CommandAsync("mariadb", sql);

    private async Task CommandAsync(string kind, string sql)
    {
        string connection = $"{(await databases.GetAsync(kind)).Connection};Pooling=false";
        await using DbDataSource server =
            kind is "postgres" ? NpgsqlDataSource.Create(connection) : new MySqlDataSource(connection);
        await using DbCommand command = server.CreateCommand(sql);
        await command.ExecuteNonQueryAsync(Cancellation);
    }

    private async Task<SqliteConnection> WriterAsync()
    {
        var writer = new SqliteConnection($"Pooling=false;Filename={(await databases.GetAsync("sqlite")).Connection}");
        await writer.OpenAsync(Cancellation);
        return writer;
    }

    private async Task<string> OnceAsync(string kind, string query, Func<string, string>? change = null)
    {
        using SqlLoader loader = await LoaderAsync(kind, query, change);
        return await TextAsync(loader, "Tom");
    }

    private async Task<SqlLoader> LoaderAsync(
        string kind, string query, Func<string, string>? change = null, int seconds = 600, string keys = "{+key}")
    {
        string connection = (await databases.GetAsync(kind)).Connection;
        DatabaseKind driver = DatabaseUrl.GetKind(kind) ?? DatabaseKind.Sqlite;
        GroupOptions group = new() { Name = "g", MaxConcurrentLoads = 2, LoadTimeout = TimeSpan.FromSeconds(seconds) };
        SqlQuery parsed = SqlQuery.Parse(query, KeyTemplate.TryParse(keys)!).Value;
        return new SqlLoaderOptions(driver, change?.Invoke(connection) ?? connection, parsed, 100, group)
            .CreateLoader(new OriginLog("g", NullLogger.Instance));
    }

    /// <summary>One database of each kind, started when a test first needs it.</summary>
    public sealed class Databases : IAsyncDisposable
    {
        private readonly Dictionary<string, TestDatabase> _all = [];

        public async ValueTask DisposeAsync()
        {
            foreach (TestDatabase database in _all.Values) await database.DisposeAsync();
        }

        internal async Task<TestDatabase> GetAsync(string kind)
        {
            if (!_all.TryGetValue(kind, out TestDatabase? database)) _all[kind] = database = new TestDatabase(kind);
            await database.StartAsync();
            return database;
        }
    }
}
