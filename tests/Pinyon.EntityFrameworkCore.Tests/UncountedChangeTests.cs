using Dapper;
using Npgsql;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.TestKit.Processes;
using static Pinyon.EntityFrameworkCore.Tests.AccountedShop;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests the changes that PostgreSQL's counters show late or never.</summary>
public sealed class UncountedChangeTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    private const string SetPrice = """UPDATE "Products" SET "Cents" = 7 WHERE "Id" = 1""";

    // These imitate the replies of servers that lack a function of PostgreSQL.
    private const string Imitation = """
        ALTER FUNCTION pg_current_xact_id_if_assigned RENAME TO hidden;
        ALTER FUNCTION version RENAME TO real_version;
        CREATE FUNCTION pg_catalog.version() RETURNS text RETURN
        """;

    private readonly FakeTimeProvider _clock = new();
    private string _connection = "";

    public static MatrixTheoryData<string, bool> BusySessions =>
        new(["query", "transaction", "procedure"], [false, true]);

    private string Role => $"{new NpgsqlConnectionStringBuilder(_connection).Database}_user";

    [Theory]
    [MemberData(nameof(BusySessions))]
    public async Task A_commit_becomes_visible_although_its_session_stays_busy(string work, bool isOtherRole)
    {
        await using Shop shop = await StartAsync(usesPlainRole: true, setup: $"""
            CREATE PROCEDURE work() LANGUAGE plpgsql AS $$BEGIN
                {SetPrice}; COMMIT;
                WHILE NOT pg_try_advisory_lock(1) LOOP PERFORM pg_sleep(0.05); COMMIT; END LOOP;
            END$$
            """);
        await shop.ReadPriceAsync(1);
        await ReadRankAsync(shop);
        await using var observer = new NpgsqlConnection($"{_connection};Pooling=false");
        await observer.OpenAsync();
        await observer.ExecuteAsync("SELECT pg_advisory_lock(1)");
        await using var busy = new NpgsqlConnection(
            $"{_connection};Pooling=false;Command Timeout=0{(isOtherRole ? "" : $";Username={Role}")}");
        await busy.OpenAsync();

        // The session is not idle after the commit, just like a pooled one whose next user is quick.
        Task running = busy.ExecuteAsync(work switch
        {
            "query" => $"BEGIN; {SetPrice}; COMMIT; SELECT pg_advisory_lock(1)",
            "transaction" => $"BEGIN; {SetPrice}; COMMIT; BEGIN; SELECT 1",
            _ => "CALL work()",
        });
        await Wait.UntilAsync(() => observer.ExecuteScalarAsync<bool>($"""
            SELECT "Cents" = 7 AND ({isOtherRole} OR query_start < now() - interval '4 s')
            FROM "Products", pg_stat_activity WHERE "Id" = 1 AND pid = {busy.ProcessID}
            """));
        await AgeAsync(shop);

        try
        {
            (await shop.ReadPriceAsync(1)).ShouldBe(7);
            await Wait.UntilAsync(async () =>
            {
                await shop.ReadCountersAsync();
                return GetCauses(shop).Contains("long_transaction");
            });
        }
        finally
        {
            await observer.CloseAsync();
            await running;
        }

        await busy.ExecuteAsync("ROLLBACK");
        await AgeAsync(shop);
        await ReadRankAsync(shop);
        shop.Loads.ShouldBe(3);
    }

    [Theory]
    [InlineData("SELECT", 3)]
    [InlineData("""
        CREATE FUNCTION nothing() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
        CREATE TRIGGER nothing AFTER UPDATE ON "Products" FOR EACH ROW EXECUTE FUNCTION nothing();
        ALTER TABLE "Products" ENABLE REPLICA TRIGGER nothing
        """, 4)]
    public async Task Entries_of_the_tables_that_a_subscription_can_change_have_short_lives(string setup, int loads)
    {
        string publisher = await postgres.NewDatabaseAsync();
        await using Shop unused = await Shop.StartAsync(publisher, instances: 0);
        var origin = new NpgsqlConnectionStringBuilder(publisher);
        await ExecuteAsync(publisher, """CREATE PUBLICATION prices FOR TABLE "Products" """);
        await ExecuteAsync(publisher, $"SELECT pg_create_logical_replication_slot('{origin.Database}', 'pgoutput')");
        await using Shop shop = await StartAsync(setup, usesPlainRole: true);
        await ExecuteAsync(_connection, $"""
            CREATE SUBSCRIPTION {origin.Database} CONNECTION 'host={origin.Host} port={origin.Port}
                dbname={origin.Database} user={origin.Username} password={TestDatabase.Password}'
            PUBLICATION prices WITH (create_slot = false, copy_data = false)
            """);
        await shop.ReadCountersAsync();
        await shop.ReadCountersAsync();
        await shop.ReadPriceAsync(1);
        await ReadRankAsync(shop);

        await AgeAsync(shop);
        await shop.ReadPriceAsync(1);
        await ReadRankAsync(shop);
        int loadsWithoutChange = shop.Loads;
        await ExecuteAsync(publisher, SetPrice);
        await using ShopContext direct = shop.OpenUnobserved();
        await Wait.UntilAsync(() => direct.Products.AnyAsync(product => product.Cents == 7));
        await AgeAsync(shop);

        (await shop.ReadPriceAsync(1), loadsWithoutChange).ShouldBe((7, loads));
        await ExecuteAsync(_connection, $"ALTER SUBSCRIPTION {origin.Database} DISABLE");
    }

    // TimescaleDB's chunks inherit from their hypertable, and keep their compressed rows in unrelated tables.
    [Fact]
    public async Task Entries_of_a_table_with_inheritance_have_short_lives()
    {
        await using Shop shop = await StartAsync("""CREATE TABLE chunk () INHERITS ("Products")""");
        await shop.ReadPriceAsync(1);
        await ReadRankAsync(shop);

        await AgeAsync(shop);
        await shop.ReadPriceAsync(1);
        await ReadRankAsync(shop);

        shop.Loads.ShouldBe(3);
        GetCauses(shop).ShouldBe(["uncounted_table"]);
    }

    [Fact]
    public async Task A_write_to_a_foreign_table_is_not_cached_before_its_rollback()
    {
        var server = new NpgsqlConnectionStringBuilder(await postgres.NewDatabaseAsync());
        await using Shop remote = await Shop.StartAsync(server.ConnectionString, instances: 0);
        await using Shop shop = await StartAsync($"""
            DROP TABLE "Products" CASCADE;
            CREATE EXTENSION postgres_fdw;
            CREATE SERVER remote FOREIGN DATA WRAPPER postgres_fdw
                OPTIONS (host '{server.Host}', port '{server.Port}', dbname '{server.Database}');
            CREATE USER MAPPING FOR PUBLIC SERVER remote
                OPTIONS (user '{server.Username}', password '{TestDatabase.Password}');
            IMPORT FOREIGN SCHEMA public LIMIT TO ("Products") FROM SERVER remote INTO public
            """);
        await using ShopContext db = shop.Open();

        await using (await db.Database.BeginTransactionAsync())
        {
            await db.Database.GetDbConnection().ExecuteAsync(SetPrice);
            (await shop.ReadAsync("price:1", _ => db.Products.Max(product => product.Cents))).ShouldBe(7);
        }

        (await shop.ReadPriceAsync(1)).ShouldBe(0);
    }

    [Theory]
    [InlineData("CockroachDB CCL v25.2.0 (x86_64-pc-linux-gnu, built 2025/05/09 00:00:00, go1.23.7)")]
    [InlineData("PostgreSQL 16")]
    [InlineData("PostgreSQL 15.2-YB-2.25.0.0-b0 on x86_64-pc-linux-gnu, compiled by clang version 17.0.6, 64-bit")]
    public async Task A_transaction_that_reads_through_the_cache_commits_on_a_server_that_imitates_PostgreSQL(
        string version)
    {
        _connection = await postgres.NewDatabaseAsync();
        await using Shop shop = await Shop.StartAsync(_connection);
        await ExecuteAsync(_connection, $"{Imitation} '{version}'");
        DatabaseMonitor monitor = shop.GetMonitor();
        await Wait.UntilAsync(() => monitor.Positions is not null || monitor.Link.Problem is not null);
        await using ShopContext db = shop.Open();
        await db.Database.BeginTransactionAsync();

        await shop.ReadAsync("price:1", _ => db.Products.Max(product => product.Cents));
        Workload.Changes["update by key"](db, 1, 7);
        await db.Database.CommitTransactionAsync();

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
        monitor.Positions.ShouldBeNull();
    }

    private static Task<int> ReadRankAsync(Shop shop) => shop.ReadAsync("rank", db => db.Brands.Max(b => b.Rank));

    private static string[] GetCauses(Shop shop) =>
        [.. shop.Get<DependencyReporter>().ShortLives.Select(each => each.Notice.Cause).Distinct()];

    private Task AgeAsync(Shop shop)
    {
        _clock.Advance(TimeSpan.FromSeconds(20));
        return shop.ReadCountersAsync();
    }

    private async Task<Shop> StartAsync(string setup, bool usesPlainRole = false)
    {
        _connection = await postgres.NewDatabaseAsync();
        string own = usesPlainRole ? $"{_connection};Username={Role}" : _connection;
        Shop shop = await Shop.StartAsync(_connection, configure: pinyon => pinyon.Services
            .AddSingleton<TimeProvider>(_clock).ConfigureDbContext<ShopContext>(options => options.UseNpgsql(own)));
        await ExecuteAsync(_connection, $"""
            CREATE ROLE {Role} LOGIN PASSWORD '{TestDatabase.Password}';
            GRANT ALL ON ALL TABLES IN SCHEMA public TO {Role}; {setup}
            """);
        await EndSessionsAsync(_connection);
        await shop.ReadCountersAsync();
        return shop;
    }
}
