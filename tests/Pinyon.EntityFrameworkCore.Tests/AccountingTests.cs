using System.Data.Common;
using System.Transactions;
using Dapper;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Npgsql;
using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.TestKit.Processes;
using static Pinyon.EntityFrameworkCore.Tests.AccountedShop;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests that PostgreSQL's counters keep old entries while Pinyon sees all changes, and only then.</summary>
public sealed class AccountingTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    private const string SetPrice = """UPDATE "Products" SET "Cents" = 7 WHERE "Id" = 1""";

    private const string Trigger = """
        CREATE FUNCTION reprice() RETURNS trigger LANGUAGE plpgsql
            AS $$BEGIN EXECUTE 'UPDATE "Products" SET "Cents" = 7 WHERE "Id" = 1'; RETURN NULL; END$$;
        """;

    private const string Partitions = """
        DROP TABLE "Coupons";
        CREATE TABLE "Coupons" ("Id" bpchar PRIMARY KEY, "Cents" int) PARTITION BY LIST ("Id");
        CREATE TABLE first PARTITION OF "Coupons" FOR VALUES IN ('a');
        CREATE TABLE other PARTITION OF "Coupons" DEFAULT
        """;

    private readonly FakeTimeProvider _clock = new();
    private string _connection = "";

    [Theory]
    [InlineData("save")]
    [InlineData("synchronous save")]
    [InlineData("transaction")]
    [InlineData("ambient")]
    [InlineData("update")]
    [InlineData("cascade")]
    [InlineData("retrying")]
    [InlineData("intercepted")]
    public async Task Old_entries_survive_the_saves_of_other_rows(string how)
    {
        await using Shop shop = await StartAsync(instances: 2, configure: pinyon =>
            pinyon.Services.ConfigureDbContext<ShopContext>(options =>
            {
                if (how is "retrying") options.UseNpgsql(npgsql => npgsql.EnableRetryOnFailure());
                if (how is "intercepted") options.AddInterceptors(new ConditionAppender());
            }));
        await ReadCentsAsync(shop);

        using (TransactionScope? scope = how is "ambient" ? new(TransactionScopeAsyncFlowOption.Enabled) : null)
        {
            await using ShopContext db = shop.Open(1);
            if (how is "transaction") await db.Database.BeginTransactionAsync();
            for (int id = 2; id <= 3; id++) await ChangeAsync(db, id);
            if (how is "transaction") await db.Database.CommitTransactionAsync();
            scope?.Complete();
        }

        await AgeAsync(shop);
        (await ReadCentsAsync(shop), await ReadCentsAsync(shop, instance: 1), shop.Loads).ShouldBe((0, 0, 1));

        async Task ChangeAsync(ShopContext db, int id)
        {
            if (how is "update" or "intercepted")
            {
                (await db.Products.Where(p => p.Id == id).ExecuteUpdateAsync(set => set.SetProperty(p => p.Cents, 5)))
                    .ShouldBe(1);
                return;
            }

            if (how is "cascade") db.Remove(new Product { Id = id });
            else (await db.Products.FindAsync(id))!.Reviews.Add(new Review());
            if (how is not "cascade") db.Products.Local.First(product => product.Id == id).Cents++;
            _ = how is "synchronous save" ? db.SaveChanges() : await db.SaveChangesAsync();
        }
    }

    [Theory]
    [InlineData(SetPrice, 7)]
    [InlineData("""TRUNCATE "Products" CASCADE""", -1)]
    [InlineData("""DELETE FROM "Categories" """, -1)]
    [InlineData($"{SetPrice}; SELECT pg_stat_force_next_flush(); SELECT pg_stat_reset()", 7)]
    [InlineData("""ALTER TABLE "Products" RENAME "Cents" TO x; ALTER TABLE "Products" ADD "Cents" int DEFAULT 7""", 7)]
    public async Task A_foreign_change_is_found_among_reported_saves(string sql, int expected)
    {
        await using Shop shop = await StartAsync(instances: 2);
        await shop.ReadPriceAsync(1);
        await AgeAsync(shop);
        (await shop.ReadPriceAsync(1), await shop.ReadPriceAsync(1, instance: 1), shop.Loads).ShouldBe((0, 0, 1));
        await using ShopContext db = shop.Open(1);
        await db.Products.Where(p => p.Id == 2).ExecuteUpdateAsync(set => set.SetProperty(p => p.Cents, 5));

        await ExecuteAsync(_connection, sql);
        _clock.Advance(TimeSpan.FromSeconds(5));

        (await shop.ReadPriceAsync(1), await shop.ReadPriceAsync(1, instance: 1)).ShouldBe((expected, expected));
    }

    [Theory]
    [InlineData("CREATE TABLE added (id int)", true)]
    [InlineData("""ALTER TABLE "Brands" RENAME "Rank" TO other""", true)]
    [InlineData("""ALTER TABLE "Brands" ENABLE ROW LEVEL SECURITY""", true)]
    [InlineData("CREATE OR REPLACE VIEW one AS SELECT 2 AS n", true)]
    [InlineData("""ALTER TABLE "Brands" DISABLE TRIGGER reprice""", true)]
    [InlineData("""ALTER POLICY open ON "Brands" USING (false)""", true)]
    [InlineData("ALTER TABLE child NO INHERIT parent", true)]
    [InlineData("ALTER FUNCTION reprice STABLE", true)]
    [InlineData("ALTER TYPE mood RENAME VALUE 'good' TO 'fine'", true)]
    [InlineData("ALTER SCHEMA spare RENAME TO other", true)]
    [InlineData("""CREATE INDEX ON "Brands" ("Rank")""", false)]
    [InlineData("CREATE TEMPORARY TABLE scratch (id int)", false)]
    public async Task The_next_reading_finds_each_change_of_the_catalog_that_can_affect_a_result(
        string sql, bool affectsResults)
    {
        await using Shop shop = await StartAsync(setup: $"""
            {Trigger} CREATE TRIGGER reprice AFTER UPDATE ON "Brands" EXECUTE FUNCTION reprice();
            CREATE VIEW one AS SELECT 1 AS n; CREATE POLICY open ON "Brands" USING (true); CREATE SCHEMA spare;
            CREATE TABLE parent (id int); CREATE TABLE child () INHERITS (parent); CREATE TYPE mood AS ENUM ('good')
            """);
        TableStamp before = shop.GetMonitor().Positions!.FindTable("products")!.Value;
        await using var other = new NpgsqlConnection($"{_connection};Pooling=false");
        await other.OpenAsync();

        await other.ExecuteAsync(sql);
        await shop.ReadCountersAsync();

        TableStamp after = shop.GetMonitor().Positions!.FindTable("products")!.Value;
        (after.Table != before.Table).ShouldBe(affectsResults);
    }

    [Fact]
    public async Task A_foreign_change_costs_only_its_table_and_the_cluster_removes_that_about_once()
    {
        await using Shop shop = await StartAsync(instances: 3);
        await shop.ReadPriceAsync(1);
        await shop.ReadAsync("rank", db => db.Categories.Find(1)!.Rank);
        await AgeAsync(shop);

        await ExecuteAsync(_connection, SetPrice);
        await Wait.UntilAsync(async () => await shop.ReadPriceAsync(1) == 7);
        for (int i = 0; i < 3; i++) await WaitForConfirmationAsync(shop, i, "products");
        await AgeAsync(shop);

        Enumerable.Range(0, 3).Sum(i => shop.GetNotices(i).Count(each => each is "unexplained Products")).ShouldBe(1);
        (await shop.Get<PinyonHybridCache>(2).TryGetAsync<int>("rank")).Found.ShouldBeTrue();
    }

    [Fact]
    public async Task Frequent_foreign_changes_stop_the_removals_and_are_reported()
    {
        await using Shop shop = await StartAsync();
        await shop.ReadPriceAsync(1);
        await AgeAsync(shop);
        await shop.ReadPriceAsync(1);

        await Wait.UntilAsync(async () =>
        {
            await ExecuteAsync(_connection, SetPrice);
            await shop.ReadCountersAsync();
            return shop.Get<DependencyReporter>().ShortLives.Any();
        });

        DependencyNotice notice = shop.Get<DependencyReporter>().ShortLives.Single().Notice;
        (notice.Cause, notice.Table).ShouldBe(("foreign_writes", "Products"));
        shop.Get<DependencyReporter>().Counts.Single().Value.ShouldBe(1);
        shop.Log.Count(line => line.Contains("AddPostgreSqlListener") && line.Contains("ClusterName")).ShouldBe(1);
    }

    [Fact]
    public async Task A_trigger_that_the_model_lacks_is_invalidated_and_explained_by_its_save()
    {
        await using Shop shop = await StartAsync(
            setup: $"""{Trigger} CREATE TRIGGER reprice AFTER UPDATE ON "Brands" EXECUTE FUNCTION reprice()""");
        await shop.ReadPriceAsync(1);
        await using ShopContext db = shop.Open();

        (await db.Brands.FindAsync(1))!.Rank++;
        await db.SaveChangesAsync();

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
        await AgeAsync(shop);
        (await shop.ReadPriceAsync(1), shop.Loads).ShouldBe((7, 2));
    }

    [Theory]
    [InlineData("""CREATE TRIGGER t BEFORE DELETE ON "Brands" FOR EACH ROW EXECUTE FUNCTION reprice()""", 1, false)]
    [InlineData("""CREATE TRIGGER t BEFORE DELETE ON "Brands" FOR EACH ROW EXECUTE FUNCTION reprice()""", 1, true)]
    [InlineData("""CREATE TRIGGER t AFTER DELETE ON "Brands" EXECUTE FUNCTION reprice()""", -1, false)]
    [InlineData($"""CREATE RULE r AS ON DELETE TO "Brands" DO INSTEAD {SetPrice}""", 1, false)]
    public async Task A_delete_of_no_row_invalidates_what_its_trigger_changes(string setup, int id, bool inTransaction)
    {
        await using Shop shop = await StartAsync(setup: Trigger + setup);
        await shop.ReadPriceAsync(1);
        await using ShopContext db = shop.Open();
        await using var transaction = inTransaction ? await db.Database.BeginTransactionAsync() : null;

        (await db.Brands.Where(brand => brand.Id == id).ExecuteDeleteAsync()).ShouldBe(0);
        if (transaction is not null) await transaction.CommitAsync();

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
        await AgeAsync(shop);
        (await shop.ReadPriceAsync(1), shop.Loads).ShouldBe((7, 2));
    }

    [Fact]
    public async Task A_delete_of_no_row_invalidates_nothing_if_its_trigger_has_not_run()
    {
        await using Shop shop = await StartAsync(setup: $"""
            {Trigger} CREATE TRIGGER t AFTER DELETE ON "Products" FOR EACH ROW EXECUTE FUNCTION reprice()
            """);
        await shop.ReadPriceAsync(1);
        await using ShopContext db = shop.Open();

        await db.Products.Where(product => product.Cents < 0).ExecuteDeleteAsync();

        await shop.ReadPriceAsync(1);
        shop.Loads.ShouldBe(1);
    }

    [Fact]
    public async Task A_view_that_is_mapped_as_a_table_depends_on_the_tables_behind_it()
    {
        await using Shop shop = await StartAsync(setup: """
            DROP TABLE "Coupons";
            CREATE VIEW "Coupons" AS SELECT 'a'::bpchar AS "Id", "Cents" FROM "Products" WHERE "Id" = 1
            """);
        await ReadAsync();
        await ExecuteAsync(_connection, """UPDATE "Brands" SET "Rank" = 1""");
        await AgeAsync(shop);
        (await ReadAsync(), shop.Loads).ShouldBe((0, 1));

        await using ShopContext writer = shop.Open();
        Workload.Changes["update by key"](writer, 1, 7);
        _clock.Advance(TimeSpan.FromSeconds(5));

        (await ReadAsync()).ShouldBe(7);

        Task<int> ReadAsync() => shop.ReadAsync("key", db => db.Coupons.Sum(coupon => coupon.Cents));
    }

    // Each result changes although no table does, so the counters cannot confirm it.
    [Theory]
    [InlineData("Dapper with a time parameter")]
    [InlineData("raw SQL")]
    [InlineData("view in the model")]
    public async Task A_query_of_unknown_tables_lives_for_the_bound(string source)
    {
        await using Shop shop = await StartAsync(setup: """
            CREATE SEQUENCE offers MINVALUE 0;
            CREATE OR REPLACE VIEW "Prices" AS
                SELECT "Id", pg_sequence_last_value('offers')::int AS "Cents" FROM "Products";
            SELECT setval('offers', 0)
            """);
        DateTimeOffset opensAt = _clock.GetUtcNow().AddSeconds(1);
        await ReadAsync();
        await ExecuteAsync(_connection, "SELECT setval('offers', 3)");
        _clock.Advance(TimeSpan.FromSeconds(14));
        (await ReadAsync(), shop.Loads).ShouldBe((0, 1));

        _clock.Advance(TimeSpan.FromSeconds(1));
        await shop.ReadCountersAsync();

        (await ReadAsync()).ShouldBe(3);
        shop.Log.Count(line => line.Contains("tables are unknown") && line.Contains("MaxStaleness")).ShouldBe(1);

        Task<int> ReadAsync() => shop.ReadAsync("key", db => source switch
        {
            "view in the model" => db.Prices.Find(1)!.Cents,
            "raw SQL" => db.Database.SqlQuery<int>($"SELECT last_value::int FROM offers").AsEnumerable().Sum(),
            _ => db.Database.GetDbConnection().ExecuteScalar<int>(
                """SELECT count(*) FROM "Products" WHERE @now >= @opensAt""",
                new { now = _clock.GetUtcNow(), opensAt }),
        });
    }

    [Fact]
    public async Task A_partitioned_table_is_accounted_for_as_a_whole()
    {
        await using Shop shop = await StartAsync(setup: Partitions);
        await using ShopContext db = shop.Open();
        db.AddRange(new Coupon { Id = "a", Cents = 1 }, new Coupon { Id = "b", Cents = 2 });
        await db.SaveChangesAsync();
        await ReadAsync();
        await AgeAsync(shop);
        (await ReadAsync(), shop.Loads).ShouldBe((3, 1));

        await ExecuteAsync(_connection, """UPDATE first SET "Cents" = 5""");
        _clock.Advance(TimeSpan.FromSeconds(5));

        (await ReadAsync()).ShouldBe(7);

        Task<int> ReadAsync() => shop.ReadAsync("sum", own => own.Coupons.Sum(coupon => coupon.Cents));
    }

    [Fact]
    public async Task A_save_reports_no_row_that_Dapper_has_written_in_its_transaction()
    {
        await using Shop shop = await StartAsync();
        await shop.ReadPriceAsync(1);
        await using ShopContext db = shop.Open();
        await db.Database.BeginTransactionAsync();
        await db.Database.GetDbConnection().ExecuteAsync(SetPrice);
        Workload.Changes["update by key"](db, 2, 5);
        await db.Database.CommitTransactionAsync();

        await AgeAsync(shop);

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
    }

    [Fact]
    public async Task A_save_reports_no_row_for_a_statement_whose_conflict_is_suppressed()
    {
        await using Shop shop = await StartAsync(configure: pinyon =>
            pinyon.Services.ConfigureDbContext<ShopContext>(options => options.AddInterceptors(new ConflictHider())));
        await ReadCentsAsync(shop);
        await using ShopContext db = shop.Open();
        await db.Database.BeginTransactionAsync();
        await db.Database.GetDbConnection().ExecuteAsync(SetPrice);
        db.Remove(new Product { Id = 99 });
        db.SaveChanges();
        await db.Database.CommitTransactionAsync();

        await AgeAsync(shop);

        (await ReadCentsAsync(shop)).ShouldBe(7);
    }

    [Fact]
    public async Task An_instance_that_only_writes_notices_that_its_statement_is_no_longer_allowed()
    {
        await using Shop shop = await StartAsync();
        DatabaseMonitor monitor = shop.GetMonitor();
        await ExecuteAsync(_connection, "ALTER FUNCTION pg_stat_get_xact_tuples_inserted RENAME TO hidden");

        await Wait.UntilAsync(async () =>
        {
            await using ShopContext db = shop.Open();
            db.Add(new Review { ProductId = 1 });
            return await Record.ExceptionAsync(() => db.SaveChangesAsync()) is null;
        });

        await Wait.UntilAsync(() => monitor.Positions is null);
    }

    [Fact]
    public async Task A_save_keeps_its_errors_and_needs_no_procedural_language()
    {
        await using Shop shop = await StartAsync(setup: """
            ALTER TABLE "Reviews" ALTER CONSTRAINT "FK_Reviews_Products_ProductId" DEFERRABLE INITIALLY DEFERRED
            """);
        await using ShopContext missing = shop.Open(), deferred = shop.Open(), valid = shop.Open();
        missing.Update(new Category { Id = 99 });
        deferred.Add(new Review { ProductId = 99 });
        valid.Add(new Review { ProductId = 1 });

        await Should.ThrowAsync<DbUpdateConcurrencyException>(() => missing.SaveChangesAsync());
        await Should.ThrowAsync<DbUpdateException>(() => deferred.SaveChangesAsync());
        await ExecuteAsync(_connection, "DROP EXTENSION plpgsql CASCADE");

        (await valid.SaveChangesAsync(), await valid.Reviews.CountAsync()).ShouldBe((1, 1));
    }

    [Fact]
    public async Task A_joining_instance_serves_the_old_entries_of_a_table_that_has_changed_before()
    {
        await using Shop shop = await Shop.StartAsync(_connection = await postgres.NewDatabaseAsync(), 2, AddClock);
        await shop.WaitForSlotsAsync();
        await EndSessionsAsync(_connection);
        await shop.ReadCountersAsync(instance: 0);
        await shop.ReadPriceAsync(1);
        await using ShopContext db = shop.Open();
        Workload.Changes["update by key"](db, 2, 5);
        _clock.Advance(TimeSpan.FromSeconds(20));

        // Only the request of the second instance makes the first one read again.
        TableStamp stamp = shop.GetMonitor().Positions!.FindTable("products")!.Value;
        TableAccountant joining = shop.Get<TableAccountant>(1);
        await Wait.UntilAsync(() => joining.GetConfirmedUntil([stamp]) > joining.Clock!.Now);

        (await shop.ReadPriceAsync(1, instance: 1), shop.Loads).ShouldBe((0, 1));
    }

    [Fact]
    public async Task A_client_and_its_servers_explain_the_saves_of_each_other()
    {
        await using Shop shop = await StartAsync(instances: 2);
        string server = $"{shop.Get<PinyonNode>().Self.Address}";
        shop.Instances.Add(shop.Build(new Member("client", $"127.0.0.1:{Ports.Next()}"), [], pinyon =>
        {
            AddClock(pinyon);
            pinyon.Services.ConfigureAll<PinyonOptions>(options => options.Servers = server);
        }));
        await shop.Instances[2].StartAsync();
        await shop.ReadCountersAsync();
        await ReadCentsAsync(shop, instance: 2);

        foreach (int writer in (int[])[0, 2])
        {
            await using ShopContext db = shop.Open(writer);
            Workload.Changes["update by key"](db, 2, writer);
        }

        await AgeAsync(shop);
        (await ReadCentsAsync(shop, instance: 2), await ReadCentsAsync(shop), shop.Loads).ShouldBe((0, 0, 1));
        await ExecuteAsync(_connection, SetPrice);
        _clock.Advance(TimeSpan.FromSeconds(5));
        (await ReadCentsAsync(shop, instance: 2)).ShouldBe(7);
    }

    [Fact]
    public async Task A_database_of_the_same_name_on_another_server_confirms_nothing()
    {
        await using var otherServer = new TestDatabase("postgres");
        await otherServer.StartAsync();
        await using Shop shop = await StartAsync();
        string other = $"{otherServer.Connection};Database={new NpgsqlConnectionStringBuilder(_connection).Database}";
        await using (await Shop.StartAsync(other, instances: 0)) await EndSessionsAsync(other);
        await ReadTenantAsync("warm-up");
        await using ShopContext tenant = OpenTenant();
        DatabaseMonitor monitor = shop.Get<TableAccountant>().Use(tenant.Database.GetDbConnection())!;
        await Wait.UntilAsync(() => monitor.Positions is not null);
        await ReadTenantAsync("tenant");
        await shop.ReadPriceAsync(1);

        await ExecuteAsync(other, SetPrice);
        Workload.Changes["update by key"](shop.Open(), 2, 5);
        await AgeAsync(shop);

        (await shop.ReadPriceAsync(1), await ReadTenantAsync("tenant"), shop.Loads).ShouldBe((0, 7, 4));

        ShopContext OpenTenant()
        {
            ShopContext db = new(shop.Get<DbContextOptions<ShopContext>>());
            db.Database.SetConnectionString(other);
            return db;
        }

        async Task<int> ReadTenantAsync(string key) => await shop.Get<PinyonHybridCache>().GetOrCreateAsync(
            key,
            async token =>
            {
                await using ShopContext db = OpenTenant();
                return (await db.Products.FindAsync([1], token))!.Cents;
            });
    }

    [Theory]
    [InlineData("PostgreSQL 18")]
    [InlineData("PgBouncer")]
    [InlineData("role without rights")]
    [InlineData("several hosts")]
    [InlineData("data source")]
    [InlineData("repeatable read")]
    public async Task Accounting_works_in_other_set_ups(string setUp)
    {
        await using var server = new TestDatabase("postgres") { PostgresFolder = TestDatabase.Postgres18 };
        if (setUp is "PostgreSQL 18") await server.StartAsync();
        _connection =
            setUp is "PostgreSQL 18" ? $"{server.Connection};Database=new" : await postgres.NewDatabaseAsync();
        var settings = new NpgsqlConnectionStringBuilder(_connection);
        await using var pooler = new PgBouncer(settings, commitMode: "local");
        string role = $"{settings.Database}_user";
        string own = setUp switch
        {
            "PgBouncer" => await pooler.StartAsync(),
            "role without rights" => $"{_connection};Username={role}",
            "several hosts" => $"{_connection};Host=127.0.0.1,localhost;Target Session Attributes=primary",
            "repeatable read" => $@"{_connection};Options=-c default_transaction_isolation=repeatable\ read",
            _ => _connection,
        };
        await using var source = NpgsqlDataSource.Create(own);
        await using Shop shop = await Shop.StartAsync(_connection, configure: pinyon =>
        {
            AddClock(pinyon);
            pinyon.Services.ConfigureDbContext<ShopContext>(options =>
                _ = setUp is "data source" ? options.UseNpgsql(source) : options.UseNpgsql(own));
        });
        await ExecuteAsync(
            _connection,
            $"""CREATE ROLE {role} LOGIN PASSWORD '{TestDatabase.Password}'; GRANT ALL ON "Products" TO {role}""");
        await EndSessionsAsync(_connection);
        await shop.ReadCountersAsync();
        await ReadAsync();
        await using ShopContext db = shop.Open();
        Workload.Changes["update by key"](db, 2, 5);
        await AgeAsync(shop);
        (await ReadAsync(), shop.Loads).ShouldBe((0, 1));

        await ExecuteAsync(_connection, SetPrice);
        _clock.Advance(TimeSpan.FromSeconds(5));

        (await ReadAsync()).ShouldBe(7);

        Task<int> ReadAsync() => ReadCentsAsync(shop);
    }

    [Fact]
    public async Task Old_entries_are_served_while_the_database_is_down_and_health_says_so()
    {
        var server = new TestDatabase("postgres");
        await server.StartAsync();
        _connection = $"{server.Connection};Database=new";
        await using Shop shop = await Shop.StartAsync(_connection, configure: AddClock);
        await EndSessionsAsync(_connection);
        await shop.ReadCountersAsync();
        await shop.ReadPriceAsync(1);

        await server.DisposeAsync();
        _clock.Advance(TimeSpan.FromSeconds(20));
        await Wait.UntilAsync(async () =>
        {
            shop.GetMonitor().Demand();
            HealthReport health = await shop.Get<HealthCheckService>().CheckHealthAsync();
            return health.Entries["pinyon/database"].Status is HealthStatus.Degraded;
        });

        (await shop.ReadPriceAsync(1), shop.Loads).ShouldBe((0, 1));
    }

    [Fact]
    public async Task Old_entries_miss_while_the_database_refuses_only_the_readings()
    {
        await using Shop shop = await StartAsync();
        await shop.ReadPriceAsync(1);

        await ExecuteAsync(_connection, $"ALTER FUNCTION pg_stat_get_tuples_updated RENAME TO hidden; {SetPrice}");
        _clock.Advance(TimeSpan.FromSeconds(15));

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
        await Wait.UntilAsync(() =>
            shop.Get<DependencyReporter>().ShortLives.Any(each => each.Notice.Cause is "unreadable_counters"));
    }

    [Fact]
    public async Task An_application_without_old_entries_reads_once_and_closes_its_connection()
    {
        await using Shop shop = await Shop.StartAsync(_connection = await postgres.NewDatabaseAsync(), 1, AddClock);
        await shop.ReadPriceAsync(1);
        await Wait.UntilAsync(() => shop.GetMonitor().SharedAt > 0);
        await using var other = new NpgsqlConnection(_connection);

        await Wait.UntilAsync(() => other.ExecuteScalarAsync<bool>("""
            SELECT count(*) = 0 FROM pg_stat_activity
            WHERE datname = current_database() AND application_name = 'pinyon-counters'
            """));
    }

    [Fact]
    public async Task A_table_that_the_listener_follows_keeps_its_other_entries_after_a_foreign_change()
    {
        await using Shop shop = await StartAsync(
            setup: "CREATE PUBLICATION pinyon FOR ALL TABLES",
            configure: pinyon => pinyon.AddPostgreSqlListener<ShopContext>());
        await WaitUntilFollowedAsync();
        await shop.ReadPriceAsync(1);
        await shop.ReadPriceAsync(2);

        await ExecuteAsync(_connection, SetPrice);
        await Wait.UntilAsync(async () => await shop.ReadPriceAsync(1) == 7);
        TableAccountant accountant = shop.Get<TableAccountant>();
        TableStamp oldest = shop.GetMonitor().Positions!.FindTable("products")!.Value with { Position = 0 };
        for (int i = 0; i < 8; i++)
        {
            _clock.Advance(TimeSpan.FromSeconds(2));
            await Wait.UntilAsync(() => accountant.GetConfirmedUntil([oldest]) > accountant.Clock!.Now + 2000);
        }

        (await shop.HasPriceAsync(2)).ShouldBeTrue();

        Task WaitUntilFollowedAsync() => Wait.UntilAsync(async () =>
        {
            await shop.ReadCountersAsync();
            return shop.GetMonitor().IsFollowed("Products");
        });
    }

    [Fact]
    public async Task A_save_logs_no_marker_for_the_listener_if_a_role_may_not_do_that()
    {
        await using Shop shop = await StartAsync(
            setup: "CREATE PUBLICATION pinyon FOR ALL TABLES",
            configure: pinyon => pinyon.AddPostgreSqlListener<ShopContext>());
        string role = $"{new NpgsqlConnectionStringBuilder(_connection).Database}_user";
        await ExecuteAsync(_connection, $"""
            CREATE ROLE {role} LOGIN PASSWORD '{TestDatabase.Password}'; GRANT ALL ON "Products" TO {role};
            REVOKE ALL ON FUNCTION pg_logical_emit_message(bool, text, text) FROM PUBLIC
            """);
        shop.GetMonitor().OnRefusedProbe();
        await Wait.UntilAsync(() => shop.GetMonitor().Functions is not null);
        await Wait.UntilAsync(() => shop.GetMonitor().FindListenerMarkers().Length > 0);
        await using var db = new ShopContext(shop.Get<DbContextOptions<ShopContext>>());
        db.Database.SetConnectionString($"{_connection};Username={role};Pooling=false");

        db.Attach(new Product { Id = 1 }).Entity.Cents = 7;

        (await db.SaveChangesAsync()).ShouldBe(1);
    }

    [Fact]
    public async Task A_database_without_counters_is_reported_once()
    {
        await using Shop shop = await Shop.StartAsync();

        for (int id = 1; id <= 3; id++) await shop.ReadPriceAsync(id);

        shop.Get<DependencyReporter>().ShortLives.Single().Notice.Cause.ShouldBe("no_counters");
        shop.Log.Count(line => line.Contains("MaxStaleness")).ShouldBe(1);
    }

    // Unlike a whole product, its price depends on no other table.
    private static Task<int> ReadCentsAsync(Shop shop, int instance = 0) =>
        shop.ReadAsync("cents", db => db.Products.Where(p => p.Id == 1).Sum(p => p.Cents), instance);

    // Waits until an instance has taken a reading after the table's latest change as its new baseline.
    private static async Task WaitForConfirmationAsync(Shop shop, int instance, string table)
    {
        await shop.ReadCountersAsync(instance);
        TableAccountant accountant = shop.Get<TableAccountant>(instance);
        TableStamp stamp = shop.GetMonitor(instance).Positions!.FindTable(table)!.Value;
        await Wait.UntilAsync(() =>
            accountant.GetConfirmedUntil([stamp with { Position = stamp.Position - 1 }]) == 0);
    }

    private void AddClock(PinyonBuilder pinyon) => pinyon.Services.AddSingleton<TimeProvider>(_clock);

    private Task AgeAsync(Shop shop)
    {
        _clock.Advance(TimeSpan.FromSeconds(20));
        return shop.ReadCountersAsync();
    }

    private async Task<Shop> StartAsync(
        int instances = 1, string setup = "SELECT", Action<PinyonBuilder>? configure = null)
    {
        _connection = await postgres.NewDatabaseAsync();
        Shop shop = await Shop.StartAsync(_connection, instances, AddClock + configure);
        await shop.WaitForSlotsAsync();
        await ExecuteAsync(_connection, setup);
        await EndSessionsAsync(_connection);
        await shop.ReadCountersAsync();
        return shop;
    }

    private sealed class ConflictHider : SaveChangesInterceptor
    {
        public override InterceptionResult ThrowingConcurrencyException(
            ConcurrencyExceptionEventData eventData, InterceptionResult result) => InterceptionResult.Suppress();
    }

    /// <summary>Continues the text of an update, as a filter for tenants does.</summary>
    private sealed class ConditionAppender : DbCommandInterceptor
    {
        public override ValueTask<InterceptionResult<int>> NonQueryExecutingAsync(
            DbCommand command,
            CommandEventData eventData,
            InterceptionResult<int> result,
            CancellationToken cancellationToken = default)
        {
            command.CommandText += " AND true -- tenant;";
            return new(result);
        }
    }
}
