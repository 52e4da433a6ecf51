using Dapper;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Npgsql;
using Pinyon.TestKit.Processes;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests changes that another program makes to PostgreSQL.</summary>
[Collection(typeof(RunsAlone))]
public sealed class ListenerTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    private const string OwnSlots = "pg_replication_slots WHERE database = current_database()";
    private const string WaitingCommits = "pg_stat_activity WHERE wait_event = 'SyncRep'";

    [Theory]
    [InlineData("DEFAULT")]
    [InlineData("FULL")]
    public async Task Changed_rows_are_invalidated_on_all_instances_and_other_rows_stay_cached(string identity)
    {
        await using Shop shop = await StartListeningAsync(instances: 3);
        await ExecuteAsync(shop, $"""ALTER TABLE "Products" REPLICA IDENTITY {identity}""");
        await WaitForPricesAsync(shop, 0, 0, 0, -1);

        await ExecuteAsync(shop, SetPrice(1, 7));
        await WaitForPricesAsync(shop, 7, 0, 0, -1);
        await ExecuteAsync(shop, """UPDATE "Products" SET "Id" = 4 WHERE "Id" = 1""");
        await WaitForPricesAsync(shop, -1, 0, 0, 7);
        await ExecuteAsync(shop, """DELETE FROM "Categories" WHERE "Id" = 2""");
        await WaitForPricesAsync(shop, -1, -1);

        (await shop.HasPriceAsync(3)).ShouldBeTrue();
        (await QueryAsync(shop, $"SELECT count(*) FROM {OwnSlots} AND temporary")).ShouldBe(1);
        await ExecuteAsync(shop, """TRUNCATE "Categories" CASCADE""");
        await WaitForPricesAsync(shop, -1, -1, -1, -1);
    }

    [Fact]
    public async Task Every_query_becomes_fresh_after_every_kind_of_change()
    {
        await using Shop shop = await StartListeningAsync();
        int number = 0;
        foreach ((string changeName, Action<ShopContext, int, int> change) in Workload.Changes)
        {
            await using ShopContext other = shop.OpenUnobserved();
            change(other, 1, ++number);
            await other.SaveChangesAsync();

            foreach ((string name, Func<ShopContext, int, object?> query) in Workload.Queries)
            {
                await using ShopContext direct = shop.Open();
                string fresh = $"{query(direct, 1)}";
                await Wait.UntilAsync(
                    async () => await shop.ReadAsync(name, db => $"{query(db, 1)}") == fresh, $"{name}, {changeName}");
            }
        }
    }

    [Theory]
    [InlineData("DEFAULT")]
    [InlineData("FULL")]
    public async Task Every_list_is_fresh_once_the_listener_has_caught_up_with_psql(string identity)
    {
        await using Shop shop = await StartListeningAsync();
        await ExecuteAsync(shop, $"""ALTER TABLE "Offers" REPLICA IDENTITY {identity}""");
        await ShouldFollowRandomChangesAsync(shop, seed: identity.Length, Tier.Size(20, 200));
    }

    [Theory]
    [InlineData("", true)]
    [InlineData("""("Id", "Cents")""", false)]
    public async Task A_change_keeps_the_lists_of_other_values_unless_the_publication_omits_their_column(
        string columns, bool isKept)
    {
        await using Shop shop = await Shop.StartAsync(await postgres.NewDatabaseAsync(), configure: pinyon =>
            pinyon.AddPostgreSqlListener<ShopContext>());
        await ExecuteAsync(shop, $"""CREATE PUBLICATION pinyon FOR TABLE "Offers" {columns}""");
        await Wait.UntilAsync(() => shop.Log.Any(line => line.Contains("ADD TABLE")));
        (await ReadShelfAsync(1), await ReadShelfAsync(2), await ReadShelfAsync(3)).ShouldBe((2, 2, 2));

        await ExecuteAsync(shop, """UPDATE "Offers" SET "Shelf" = 3 WHERE "Id" = 1""");

        await Wait.UntilAsync(async () => (await ReadShelfAsync(2), await ReadShelfAsync(3)) == (1, 3));
        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("shelf:1")).Found.ShouldBe(isKept);

        Task<int> ReadShelfAsync(int shelf) =>
            shop.ReadAsync($"shelf:{shelf}", db => db.Offers.Where(offer => offer.Shelf == shelf).ToList().Count);
    }

    [Theory]
    [InlineData("DEFAULT")]
    [InlineData("FULL")]
    public async Task A_change_to_a_key_with_a_text_part_invalidates_only_its_old_and_new_integer_part(string identity)
    {
        await using Shop shop = await StartListeningAsync();
        await ExecuteAsync(shop, $"""ALTER TABLE "Keywords" REPLICA IDENTITY {identity}""");
        await CountAsync(3);
        (string Sql, (int, int) Counts)[] steps =
        [
            ("""INSERT INTO "Keywords" ("ProductId", "Name", "Weight") VALUES (1, '3', 3)""", (1, 0)),
            ("""UPDATE "Keywords" SET "ProductId" = 2""", (0, 1)),
            ("""UPDATE "Keywords" SET "Name" = 'hidden' """, (0, 0)),
            ("""UPDATE "Keywords" SET "Name" = 'shown' """, (0, 1)),
            ("""DELETE FROM "Products" WHERE "Id" = 2""", (0, 0)),
        ];

        foreach ((string sql, (int, int) counts) in steps)
        {
            await ExecuteAsync(shop, sql);
            await Wait.UntilAsync(async () => (await CountAsync(1), await CountAsync(2)) == counts, sql);
        }

        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("keywords:3")).Found.ShouldBeTrue();

        Task<int> CountAsync(int id) =>
            shop.ReadAsync($"keywords:{id}", db => db.Keywords.Count(k => k.ProductId == id && k.Name != "hidden"));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_listener_skips_a_reported_save_but_not_one_whose_report_never_comes(bool hasValues)
    {
        await using Shop shop = await StartListeningAsync();
        int number = 0;

        // On a busy machine, a report can come too late.
        await Wait.UntilAsync(async () =>
        {
            string marker = await WaitForMarkerAsync(shop);
            int removedTags = shop.RemovedTags;
            await using ShopContext db = shop.Open();
            number++;
            if (hasValues) db.Attach(new Category { Id = 1 }).Entity.Rank = number;
            else db.Add(new Follower { BrandId = 1, Person = number });
            await db.SaveChangesAsync();
            await ReadColorAsync();

            await ExecuteAsync(shop, $"""
                SELECT pg_logical_emit_message(true, '{marker}', '');
                UPDATE "Labels" SET "Color" = {number} WHERE "Id" = '{Label.IdOf(1)}'
                """);

            // Each change has the tags of any table, any row, its row and its value. Instead of a value, a follower has
            // those of any value and of both parts of its key.
            int expected = removedTags + (hasValues ? 8 : 10);
            await Wait.UntilAsync(async () => await ReadColorAsync() == number && shop.RemovedTags >= expected);
            return shop.RemovedTags == expected;
        });

        Task<int> ReadColorAsync() => shop.ReadAsync("color", db => db.Labels.Find(Label.IdOf(1))!.Color);
    }

    [Theory]
    [InlineData("trigger")]
    [InlineData("deferred trigger")]
    [InlineData("new trigger")]
    [InlineData("Dapper instead of the saved row")]
    public async Task The_listener_removes_the_rows_that_a_reported_save_did_not_know_of(string cause)
    {
        await using Shop shop = await StartListeningAsync();
        await WaitForMarkerAsync(shop);
        string kind = cause is "deferred trigger" ? "DEFERRED" : "IMMEDIATE";
        if (cause.EndsWith("trigger", StringComparison.Ordinal))
        {
            await ExecuteAsync(shop, $"""
                CREATE FUNCTION reprice() RETURNS trigger LANGUAGE plpgsql
                AS $$BEGIN {SetPrice(1, 7)}; RETURN NULL; END$$;
                CREATE CONSTRAINT TRIGGER reprice AFTER UPDATE ON "Products" INITIALLY {kind}
                FOR EACH ROW WHEN (NEW."Id" = 2) EXECUTE FUNCTION reprice()
                """);
        }

        if (cause is not "new trigger") await shop.ReadCountersAsync();
        await WaitForPricesAsync(shop, 0);
        await using ShopContext db = shop.Open();
        bool isReplaced = cause.StartsWith("Dapper", StringComparison.Ordinal);
        if (isReplaced) await (await db.Database.BeginTransactionAsync()).CreateSavepointAsync("start");

        Workload.Changes["update by key"](db, 2, 5);
        if (isReplaced)
        {
            await db.Database.CurrentTransaction!.RollbackToSavepointAsync("start");
            await db.Database.GetDbConnection().ExecuteAsync(SetPrice(1, 7));
            await db.Database.CommitTransactionAsync();
        }

        await WaitForPricesAsync(shop, 7);
    }

    [Fact]
    public async Task Each_tenant_database_has_its_own_listener_and_tags()
    {
        string[] tenants = [await postgres.NewDatabaseAsync(), await postgres.NewDatabaseAsync()];
        await using Shop second = await Shop.StartAsync(tenants[1], instances: 0);
        await using Shop first = await Shop.StartAsync(tenants[0], configure: pinyon => Array.ForEach(
            tenants, each => pinyon.AddPostgreSqlListener<ShopContext>(options => options.ConnectionString = each)));
        await ExecuteAsync(first, "CREATE PUBLICATION pinyon FOR ALL TABLES");
        await ExecuteAsync(second, "CREATE PUBLICATION pinyon FOR ALL TABLES");
        await Wait.UntilAsync(() => GetListeners(first).Length == 2);
        (await ReadPriceAsync(0), await ReadPriceAsync(1)).ShouldBe((0, 0));

        await RunPsqlAsync(second, SetPrice(1, 7));

        await Wait.UntilAsync(async () => await ReadPriceAsync(1) == 7);
        (await first.Get<PinyonHybridCache>().TryGetAsync<int>("tenant:0")).Found.ShouldBeTrue();
        (await first.Get<HealthCheckService>().CheckHealthAsync()).Entries.Keys
            .Order(StringComparer.Ordinal)
            .ShouldBe(["pinyon/database", "pinyon/postgresql/ShopContext", "pinyon/postgresql/ShopContext/2"]);

        ValueTask<int> ReadPriceAsync(int tenant) =>
            first.Get<PinyonHybridCache>().GetOrCreateAsync($"tenant:{tenant}", async token =>
            {
                await using var db = new ShopContext(first.Get<DbContextOptions<ShopContext>>());
                db.Database.SetConnectionString(tenants[tenant]);
                return (await db.Products.FindAsync([1], token))!.Cents;
            });
    }

    [Fact]
    public async Task A_huge_transaction_becomes_one_change_to_its_table()
    {
        await using Shop shop = await StartListeningAsync();
        int removedTags = shop.RemovedTags;
        int rows = Tier.Size(50_000, 1_000_000);
        await shop.ReadPriceAsync(1);
        (await HasLastRowAsync()).ShouldBeFalse();

        await ExecuteAsync(shop, $"""INSERT INTO "Payments" SELECT generate_series(1, {rows})""");

        await Wait.UntilAsync(HasLastRowAsync);
        (await shop.HasPriceAsync(1)).ShouldBeTrue();
        await Wait.UntilAsync(() => shop.RemovedTags == removedTags + 3);

        Task<bool> HasLastRowAsync() => shop.ReadAsync("last", db => db.Payments.Any(payment => payment.Id == rows));
    }

    [Fact]
    public async Task A_reload_between_the_logging_and_the_visibility_of_a_commit_does_not_stay_cached()
    {
        await using Shop shop = await StartListeningAsync();
        await WaitForPricesAsync(shop, 0, 0);
        Task commit = ExecuteAsync(shop, $"BEGIN; SET LOCAL synchronous_commit = on; {SetPrice(1, 7)}; COMMIT");
        await Wait.UntilAsync(async () => await QueryAsync(shop, $"SELECT count(*) FROM {WaitingCommits}") == 1);

        // A later commit shows that the listener has decoded the first one, and is not delayed by it.
        await ExecuteAsync(shop, SetPrice(2, 8));
        await WaitForPricesAsync(shop, 0, 8);
        await shop.Get<PinyonHybridCache>().RemoveAsync("price:1");
        (await shop.ReadPriceAsync(1)).ShouldBe(0);
        await Wait.UntilAsync(async () => (await CheckAsync(shop)).Data["lagBytes"] is > 0L);
        await ExecuteAsync(shop, $"SELECT pg_cancel_backend(pid) FROM {WaitingCommits}");
        await commit;

        await WaitForPricesAsync(shop, 7, 8);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_graceful_handover_keeps_the_cache_warm_and_misses_no_change(bool isBusy)
    {
        await using Shop shop = await StartListeningAsync(instances: 3);
        await WaitForPricesAsync(shop, 0, 0);

        Task stopping = StopListenerAsync(shop);
        for (int price = 1; isBusy && !stopping.IsCompleted; price++)
        {
            await ExecuteAsync(shop, SetPrice(1, price));
            await WaitForPricesAsync(shop, price);
        }

        await stopping;
        await Wait.UntilAsync(() => GetListeners(shop).Length > 1);
        await ExecuteAsync(shop, SetPrice(1, -7));
        await WaitForPricesAsync(shop, -7);
        (await shop.HasPriceAsync(2)).ShouldBeTrue();
        await Wait.UntilAsync(async () => await QueryAsync(shop, $"SELECT count(*) FROM {OwnSlots}") == 1);
    }

    [Fact]
    public async Task A_handover_does_not_hide_a_change_that_the_publication_has_just_omitted()
    {
        await using Shop shop = await StartListeningAsync(instances: 3);
        await WaitForPricesAsync(shop, 0);

        await ExecuteAsync(shop, "ALTER PUBLICATION pinyon DROP TABLE \"Products\"");
        await ExecuteAsync(shop, SetPrice(1, 7));
        await ExecuteAsync(shop, "ALTER PUBLICATION pinyon ADD TABLE \"Products\"");
        await StopListenerAsync(shop);

        await WaitForPricesAsync(shop, 7);
    }

    [Fact]
    public async Task A_listener_that_ends_without_resigning_is_replaced_and_its_gap_is_invalidated()
    {
        await using Shop shop = await StartListeningAsync(instances: 3);
        await WaitForPricesAsync(shop, 0, 0, 0);

        // Without its node, the listener can neither remove a tag nor release its lease, as after a crash. Disposing
        // the host closes the peer port too. Otherwise the node would answer pings, and its keys would not fail over.
        IHost listener = shop.Instances[GetListeners(shop)[^1]];
        shop.Instances.Remove(listener);
        await listener.Services.GetRequiredService<PinyonNode>().DisposeAsync();
        await ((IAsyncDisposable)listener).DisposeAsync();
        await ExecuteAsync(shop, """UPDATE "Products" SET "Cents" = 7""");

        await Wait.UntilAsync(() => GetListeners(shop).Length > 1);
        shop.Log.ShouldContain(line => line.StartsWith($"n{GetListeners(shop).Last()} Invalidated all entries"));
        await WaitForPricesAsync(shop, 7, 7, 7);
        await ExecuteAsync(shop, SetPrice(1, 8));
        await WaitForPricesAsync(shop, 8);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task Health_is_degraded_while_a_slow_standby_keeps_the_listener_behind()
    {
        await using Shop shop = await StartListeningAsync();
        Task commit = ExecuteAsync(shop, $"BEGIN; SET LOCAL synchronous_commit = on; {SetPrice(1, 7)}; COMMIT");

        try
        {
            await WaitForHealthAsync(shop, "slow standby");
            (await CheckAsync(shop)).Status.ShouldBe(HealthStatus.Degraded);
        }
        finally
        {
            await ExecuteAsync(shop, $"SELECT pg_cancel_backend(pid) FROM {WaitingCommits}");
            await commit;
        }

        await WaitForHealthAsync(shop, "bytes of log behind");
    }

    [Theory]
    [InlineData($"SELECT pg_terminate_backend(active_pid, 30000) FROM {OwnSlots}", "SELECT")]
    [InlineData("ALTER PUBLICATION pinyon DROP TABLE \"Products\"", "ALTER PUBLICATION pinyon ADD TABLE \"Products\"")]
    public async Task A_change_during_a_gap_is_invalidated_afterwards(string begin, string end)
    {
        await using Shop shop = await StartListeningAsync();
        await WaitForPricesAsync(shop, 0);

        await ExecuteAsync(shop, begin);
        await ExecuteAsync(shop, SetPrice(1, 7));
        await ExecuteAsync(shop, end);

        await WaitForPricesAsync(shop, 7);
    }

    [Fact]
    public async Task A_missed_change_that_commits_after_the_gap_is_invalidated_too()
    {
        await using Shop shop = await StartListeningAsync();
        await ExecuteAsync(shop, "ALTER PUBLICATION pinyon DROP TABLE \"Products\"");
        await using ShopContext other = shop.OpenUnobserved();
        await other.Database.BeginTransactionAsync();
        await other.Database.ExecuteSqlRawAsync(SetPrice(1, 7));
        await FollowAdviceAsync(shop, "ADD TABLE");
        await WaitForHealthAsync(shop, "bytes of log behind");
        await WaitForPricesAsync(shop, 0);

        await other.Database.CommitTransactionAsync();

        await WaitForPricesAsync(shop, 7);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task A_long_transaction_that_prevents_a_handover_degrades_health_and_leaves_no_entry_stale()
    {
        await using Shop shop = await StartListeningAsync(instances: 3);
        await WaitForPricesAsync(shop, 0);
        await using ShopContext other = shop.OpenUnobserved();
        await other.Database.BeginTransactionAsync();
        await other.Database.ExecuteSqlRawAsync(SetPrice(2, 8));

        await StopListenerAsync(shop);
        await ExecuteAsync(shop, SetPrice(1, 7));

        await WaitForHealthAsync(shop, "is starting");
        await WaitForPricesAsync(shop, 7);
        await WaitForHealthAsync(shop, "long write transaction");
    }

    [Fact]
    public async Task An_instance_with_other_caches_has_its_own_listener()
    {
        int count = 0;
        await using Shop shop = await Shop.StartAsync(await postgres.NewDatabaseAsync(), 2, pinyon =>
            pinyon.AddKeyedHybridCache(count++).AddPostgreSqlListener<ShopContext>());
        await FollowAdviceAsync(shop, "CREATE PUBLICATION");

        await Wait.UntilAsync(() => GetListeners(shop).Length == 2);
    }

    [Fact]
    public async Task A_connection_string_without_a_host_does_not_stop_the_application()
    {
        await using Shop shop = await Shop.StartAsync(await postgres.NewDatabaseAsync(), configure: pinyon =>
            pinyon.AddPostgreSqlListener<ShopContext>(options => options.ConnectionString = "Username=kim"));

        await WaitForHealthAsync(shop, "ConnectionString");
    }

    [Fact]
    public async Task A_slot_that_retains_too_much_log_is_dropped()
    {
        await using Shop shop = await StartListeningAsync(configure: options => options.MaxLagBytes = 4 << 20);
        long process = await QueryAsync(shop, $"SELECT active_pid::bigint FROM {OwnSlots}");
        await WaitForPricesAsync(shop, 0);

        await ExecuteAsync(shop, $"SELECT pg_logical_emit_message(true, 'p', repeat('x', 9999999)); {SetPrice(1, 7)}");

        await Wait.UntilAsync(() => shop.Log.Any(line => line.Contains("MaxLagBytes")));
        string countOldSlots = $"SELECT count(*) FROM {OwnSlots} AND active_pid = {process}";
        await Wait.UntilAsync(async () => await QueryAsync(shop, countOldSlots) == 0);
        await WaitForPricesAsync(shop, 7);
    }

    [Fact]
    public async Task The_advice_repairs_a_role_and_a_publication_and_omits_a_table_without_a_replica_identity()
    {
        string database = await postgres.NewDatabaseAsync();
        await using Shop shop = await Shop.StartAsync(database, configure: pinyon => pinyon
            .AddPostgreSqlListener<ShopContext>(options => options.ConnectionString = $"{database};Username=kim"));
        await ExecuteAsync(shop, $"""
            ALTER TABLE "Labels" REPLICA IDENTITY NOTHING; CREATE USER kim PASSWORD '{TestDatabase.Password}'
            """);

        await FollowAdviceAsync(shop, "CREATE PUBLICATION");
        await FollowAdviceAsync(shop, "ALTER ROLE");
        await WaitForHealthAsync(shop, "Changes to \"Labels\" are not followed");
        await ExecuteAsync(shop, """UPDATE "Labels" SET "Color" = 1; ALTER TABLE "Labels" REPLICA IDENTITY DEFAULT""");
        await FollowAdviceAsync(shop, "ALTER PUBLICATION");

        await WaitForHealthAsync(shop, "bytes of log behind");
    }

    [Theory]
    [InlineData("", "ALTER SYSTEM SET wal_level = logical")]
    [InlineData("--wal_level=logical '--synchronous_standby_names=*' --synchronous_commit=local", "real standbys")]
    public async Task An_unsuitable_server_gets_one_sentence_with_the_fix(string options, string fix)
    {
        await using var server = new TestDatabase("postgres") { PostgresOptions = options };
        await server.StartAsync();
        await using Shop shop = await Shop.StartAsync(
            $"{server.Connection};Database=new", configure: pinyon => pinyon.AddPostgreSqlListener<ShopContext>());

        await WaitForHealthAsync(shop, fix);

        (await CheckAsync(shop)).Status.ShouldBe(HealthStatus.Degraded);
        await Wait.UntilAsync(() => shop.Log.Count(line => line.Contains(fix)) == 1);
    }

    [Fact]
    public async Task The_advice_on_RDS_names_its_parameter_and_its_role()
    {
        await using var server = new TestDatabase("postgres") { PostgresOptions = "--rds.logical_replication=off" };
        await server.StartAsync();
        await using Shop off = await Shop.StartAsync(
            $"{server.Connection};Database=new", configure: pinyon => pinyon.AddPostgreSqlListener<ShopContext>());
        await WaitForHealthAsync(off, "rds.logical_replication");

        string database = await postgres.NewDatabaseAsync();
        await using Shop shop = await Shop.StartAsync(database, configure: pinyon => pinyon
            .AddPostgreSqlListener<ShopContext>(options => options.ConnectionString = $"{database};Username=lee"));
        await ExecuteAsync(shop, $"CREATE ROLE rds_replication; CREATE USER lee PASSWORD '{TestDatabase.Password}'");
        try
        {
            await FollowAdviceAsync(shop, "CREATE PUBLICATION");
            await FollowAdviceAsync(shop, "GRANT rds_replication TO lee;");
        }
        finally
        {
            await ExecuteAsync(shop, "DROP ROLE rds_replication");
        }
    }

    [Fact]
    public async Task The_listener_finds_the_primary_among_several_hosts()
    {
        var settings = new NpgsqlConnectionStringBuilder(await postgres.NewDatabaseAsync());
        settings.Host = $"127.0.0.1:{Ports.Next()},{settings.Host}:{settings.Port}";
        settings.TargetSessionAttributes = "primary";
        await using Shop shop = await Shop.StartAsync(
            settings.ConnectionString, configure: pinyon => pinyon.AddPostgreSqlListener<ShopContext>());
        await FollowAdviceAsync(shop, "CREATE PUBLICATION");
        await WaitForHealthAsync(shop, "bytes of log behind");
        await WaitForPricesAsync(shop, 0);

        await ExecuteAsync(shop, SetPrice(1, 7));

        await WaitForPricesAsync(shop, 7);
    }

    [Fact]
    public async Task PostgreSQL_18_is_followed_and_its_advice_makes_no_update_fail()
    {
        await using var server = new TestDatabase("postgres")
        {
            PostgresFolder = TestDatabase.Postgres18,
            PostgresOptions = "--wal_level=logical",
        };
        await server.StartAsync();
        await using Shop shop = await Shop.StartAsync(
            $"{server.Connection};Database=new", configure: pinyon => pinyon.AddPostgreSqlListener<ShopContext>());
        const string update = """UPDATE "Labels" SET "Color" = 1; UPDATE "Brands" SET "Rank" = 1""";
        await ExecuteAsync(shop, """
            ALTER TABLE "Labels" ADD twice int GENERATED ALWAYS AS (2 * "Color") STORED, REPLICA IDENTITY FULL;
            ALTER TABLE "Brands" ADD twice int GENERATED ALWAYS AS (2 * "Rank") VIRTUAL, REPLICA IDENTITY FULL;
            ALTER TABLE "Offers" ADD twice int GENERATED ALWAYS AS (2 * "Cents") VIRTUAL;
            CREATE PUBLICATION pinyon
            """);

        await FollowAdviceAsync(shop, "ADD TABLE");
        await ExecuteAsync(shop, update);
        await WaitForHealthAsync(shop, "Changes to \"Brands\", \"Labels\" are not followed");

        await ExecuteAsync(shop, """ALTER PUBLICATION pinyon ADD TABLE "Brands", "Labels" """);
        await Should.ThrowAsync<PostgresException>(() => ExecuteAsync(shop, update));
        await WaitForHealthAsync(shop, "refuses updates and deletes of \"Brands\", \"Labels\",");
        (await CheckAsync(shop)).Status.ShouldBe(HealthStatus.Degraded);

        await ExecuteAsync(shop, "ALTER PUBLICATION pinyon SET (publish_generated_columns = stored)");
        await WaitForHealthAsync(shop, "refuses updates and deletes of \"Brands\", because");
        await ExecuteAsync(shop, $"""ALTER TABLE "Brands" REPLICA IDENTITY DEFAULT; {update}""");
        await WaitForHealthAsync(shop, "bytes of log behind");
        await ShouldFollowRandomChangesAsync(shop, seed: 18, Tier.Size(8, 200));
    }

    // Returns the numbers of the instances that have listened, in order.
    private static int[] GetListeners(Shop shop) =>
        [.. shop.Log.Where(line => line.Contains("now follows")).Select(line => line[1] - '0')];

    private static async Task ShouldFollowRandomChangesAsync(Shop shop, int seed, int steps)
    {
        var random = new Random(seed);
        for (int step = 1; step <= steps; step++)
        {
            string change = ListWorkload.CreateSql(random);
            await RunPsqlAsync(shop, change);

            // The listener skips this instance's own saves, which are mixed with the changes that it must not skip.
            await using ShopContext db = shop.Open();
            string own = ListWorkload.Changes.Keys.ElementAt(random.Next(ListWorkload.Changes.Count));
            ListWorkload.Changes[own](db, random.Next(1, 4), random.Next(1, 1000));
            await db.SaveChangesAsync();

            // The listener may remove the first marker's tags together with those of the change.
            foreach (int marker in new[] { step, -step })
            {
                await ExecuteAsync(shop, SetPrice(1, marker));
                await WaitForPricesAsync(shop, marker);
            }

            await ListWorkload.ShouldBeFreshAsync(shop, $"{change}, and {own}");
        }
    }

    private static async Task<string> WaitForMarkerAsync(Shop shop)
    {
        string[] markers = [];
        await Wait.UntilAsync(() => (markers = shop.GetMonitor().FindListenerMarkers()).Length > 0);
        return markers.Single();
    }

    private static async Task StopListenerAsync(Shop shop)
    {
        using IHost listener = shop.Instances[GetListeners(shop)[^1]];
        shop.Instances.Remove(listener);
        await listener.StopAsync();
    }

    private static string SetPrice(int id, int cents) =>
        $"""UPDATE "Products" SET "Cents" = {cents} WHERE "Id" = {id}""";

    private static async Task ExecuteAsync(Shop shop, string sql)
    {
        await using ShopContext db = shop.OpenUnobserved();
        db.Database.SetCommandTimeout(TimeSpan.FromMinutes(2));
        await db.Database.ExecuteSqlRawAsync(sql);
    }

    private static async Task RunPsqlAsync(Shop shop, string sql)
    {
        await using ShopContext db = shop.OpenUnobserved();
        var server = new NpgsqlConnectionStringBuilder(db.Database.GetConnectionString());
        string url = $"postgresql://{server.Username}:{TestDatabase.Password}@{server.Host}:{server.Port}/";
        await using var psql = RunningProcess.Start(Tier.RequireProgram("psql"), "-Xc", sql, url + server.Database);
        (await psql.ExitAsync(TestContext.Current.CancellationToken)).ShouldBe(0, sql);
    }

    private static async Task<long> QueryAsync(Shop shop, string sql)
    {
        await using ShopContext db = shop.OpenUnobserved();
        return (await db.Database.SqlQueryRaw<long>(sql).ToListAsync()).Single();
    }

    // Waits until all instances serve the given prices for the products 1, 2 and so on.
    private static async Task WaitForPricesAsync(Shop shop, params int[] prices)
    {
        for (int instance = 0; instance < shop.Instances.Count; instance++)
        {
            foreach ((int index, int price) in prices.Index())
            {
                await Wait.UntilAsync(async () => await shop.ReadPriceAsync(index + 1, instance) == price);
            }
        }
    }

    private static async Task<HealthReportEntry> CheckAsync(Shop shop) =>
        (await shop.Get<HealthCheckService>().CheckHealthAsync()).Entries["pinyon/postgresql/ShopContext"];

    private static async Task<string> WaitForHealthAsync(Shop shop, string part)
    {
        string description = "";
        try
        {
            await Wait.UntilAsync(async () => (description = (await CheckAsync(shop)).Description!).Contains(part));
            return description;
        }
        finally
        {
            TestContext.Current.TestOutputHelper!.WriteLine(description);
        }
    }

    private static async Task FollowAdviceAsync(Shop shop, string command) =>
        await ExecuteAsync(shop, (await WaitForHealthAsync(shop, command)).Split("run: ")[1]);

    private async Task<Shop> StartListeningAsync(int instances = 1, Action<PostgreSqlListenerOptions>? configure = null)
    {
        Shop shop = await Shop.StartAsync(await postgres.NewDatabaseAsync(), instances, pinyon =>
            pinyon.AddPostgreSqlListener<ShopContext>(configure));
        await FollowAdviceAsync(shop, "CREATE PUBLICATION");
        await WaitForHealthAsync(shop, "bytes of log behind");
        await Wait.UntilAsync(() => GetListeners(shop).Length > 0);
        return shop;
    }
}
