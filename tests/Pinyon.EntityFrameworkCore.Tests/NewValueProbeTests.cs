using System.Collections.Concurrent;
using System.Diagnostics;
using Dapper;
using Npgsql;
using Pinyon.TestKit.Processes;
using static Pinyon.EntityFrameworkCore.Tests.AccountedShop;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests that a write to PostgreSQL returns the new values of its rows in its own command.</summary>
public sealed class NewValueProbeTests(PostgresServer postgres) : IClassFixture<PostgresServer>
{
    // Offer 1 is on shelf 2. The trigger moves it to shelf 3.
    private const string Mover = """
        CREATE FUNCTION move() RETURNS trigger LANGUAGE plpgsql
            AS $$BEGIN UPDATE "Offers" SET "Shelf" = 3 WHERE "Id" = 1; RETURN NULL; END$$;
        """;

    private string _connection = "";

    [Theory]
    [InlineData("stub")]
    [InlineData("synchronous")]
    [InlineData("insert")]
    [InlineData("generated keys")]
    [InlineData("many tables")]
    [InlineData("many batches")]
    [InlineData("ExecuteUpdate")]
    [InlineData("open connection")]
    [InlineData("other model")]
    [InlineData("trigger")]
    [InlineData("unusual columns")]
    [InlineData("prepared")]
    [InlineData("PgBouncer")]
    public async Task A_save_reaches_exactly_the_lists_of_its_new_values_without_a_further_command(string how)
    {
        Dictionary<string, string> setups = new()
        {
            ["trigger"] = """
                CREATE TRIGGER keep BEFORE UPDATE ON "Offers" FOR EACH ROW
                EXECUTE FUNCTION suppress_redundant_updates_trigger()
                """,
            ["unusual columns"] = """
                CREATE DOMAIN amount AS int; CREATE TYPE mood AS ENUM ('good');
                ALTER TABLE "Offers" ADD gone int, ADD "it's (a, b)" amount DEFAULT -1, ADD loop bigint, ADD mood mood;
                ALTER TABLE "Offers" DROP gone
                """,
        };
        _connection = await postgres.NewDatabaseAsync(how is "prepared" ? "Max Auto Prepare=20" : "");
        await using var pooler = new PgBouncer(new NpgsqlConnectionStringBuilder(_connection), commitMode: "local");
        string own = how is "PgBouncer" ? await pooler.StartAsync() : _connection;
        await using Shop shop = await StartAsync(
            $"""ALTER TABLE "Offers" ALTER "Id" RESTART 20; {setups.GetValueOrDefault(how, "SELECT")}""",
            options => options.UseNpgsql(own, npgsql => npgsql.MaxBatchSize(how is "many batches" ? 1 : 100)));
        await CountExpensiveAsync(shop, shelf: 1);

        for (int round = 1; round <= 2; round++)
        {
            int count = await CountExpensiveAsync(shop, shelf: 2);

            string[] commands = await TraceAsync(() => SaveAsync(shop, how, round));

            commands.ShouldAllBe(sql => sql.StartsWith("UPDATE") || sql.StartsWith("INSERT"));
            (await CountExpensiveAsync(shop, shelf: 2)).ShouldBeGreaterThan(count);
        }

        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("shelf:1")).Found.ShouldBeTrue();
        shop.GetNotices().ShouldBeEmpty();
    }

    [Theory]
    [InlineData("""ALTER TABLE "Offers" ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON "Offers" USING ("Shelf" = 2)""")]
    [InlineData("""ALTER TABLE "Offers" DROP CONSTRAINT "PK_Offers" CASCADE""")]
    public async Task A_save_does_not_read_its_rows_itself_if_that_could_scan_their_table(string setup)
    {
        await using Shop shop = await StartAsync($"""ALTER TABLE "Offers" ALTER "Id" RESTART 20; {setup}""");
        int count = await CountExpensiveAsync(shop, shelf: 2);

        string[] commands = await TraceAsync(() => SaveAsync(shop, "generated keys", round: 1));

        commands.ShouldAllBe(sql => !sql.Contains("pinyon_keys"));
        (await CountExpensiveAsync(shop, shelf: 2)).ShouldBeGreaterThan(count);
    }

    [Fact]
    public async Task Saves_of_different_rows_send_the_same_text()
    {
        await using Shop shop = await StartAsync();

        string[] first = await TraceAsync(() => SaveAsync(shop, "stub", round: 1));
        string[] second = await TraceAsync(() => SaveAsync(shop, "stub", round: 2));

        second.ShouldHaveSingleItem().ShouldBe(first.Single());
    }

    [Theory]
    [InlineData("CREATE TRIGGER move AFTER UPDATE OF \"Cents\" ON \"Offers\"")]
    [InlineData("CREATE CONSTRAINT TRIGGER move AFTER UPDATE OF \"Cents\" ON \"Offers\" INITIALLY DEFERRED")]
    public async Task A_row_enters_the_list_to_which_a_trigger_moves_it(string trigger)
    {
        await using Shop shop = await StartAsync($"{Mover} {trigger} FOR EACH ROW EXECUTE FUNCTION move()");
        (await CountExpensiveAsync(shop, shelf: 3)).ShouldBe(0);

        await SaveAsync(shop, "stub", round: 1);

        (await CountExpensiveAsync(shop, shelf: 3)).ShouldBe(1);
    }

    [Fact]
    public async Task A_row_enters_the_list_to_which_Dapper_moves_it_later_in_the_transaction()
    {
        await using Shop shop = await StartAsync();
        (await CountExpensiveAsync(shop, shelf: 3)).ShouldBe(0);
        await using ShopContext db = shop.Open();
        await db.Database.BeginTransactionAsync();
        db.Attach(new Offer { Id = 1 }).Entity.Cents = 999;
        await db.SaveChangesAsync();

        await db.Database.GetDbConnection().ExecuteAsync("""UPDATE "Offers" SET "Shelf" = 3 WHERE "Id" = 1""");
        await db.Database.CommitTransactionAsync();

        (await CountExpensiveAsync(shop, shelf: 3)).ShouldBe(1);
    }

    [Theory]
    [InlineData("""DROP "Shelf" """, """ADD "Shelf" int DEFAULT 2""")]
    [InlineData("""ALTER "Shelf" TYPE text""", """ALTER "Shelf" TYPE int USING "Shelf"::int""")]
    [InlineData("ADD extra int", "DROP extra")]
    [InlineData("""RENAME "Shelf" TO other""", """RENAME other TO "Shelf" """)]
    [InlineData("""ADD "odd $pinyon$ '""name" int""", "ADD extra text")]
    public async Task A_row_enters_its_list_although_the_columns_have_changed_since_the_last_reading(
        string before, string after)
    {
        await using Shop shop = await StartAsync($"""ALTER TABLE "Offers" {before}""");
        await ExecuteAsync(_connection, $"""ALTER TABLE "Offers" {after}""");
        (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(0);

        await SaveAsync(shop, "other model", round: 1);

        (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(1);
    }

    [Theory]
    [InlineData("""REVOKE SELECT ON "Offers" FROM {0}""")]
    [InlineData("""
        ALTER TABLE "Offers" ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON "Offers" FOR INSERT WITH CHECK (true)
        """)]
    public async Task A_role_that_cannot_read_its_rows_saves_them_and_invalidates_all_lists(string restriction)
    {
        await using Shop shop = await StartAsync();
        string role = $"{new NpgsqlConnectionStringBuilder(_connection).Database}_user";
        await ExecuteAsync(_connection, $"""
            CREATE ROLE {role} LOGIN PASSWORD '{TestDatabase.Password}'; GRANT ALL ON "Offers" TO {role};
            {restriction.Replace("{0}", role)}
            """);
        await shop.ReadCountersAsync();
        await using var db = new ShopContext(shop.Get<DbContextOptions<ShopContext>>());
        db.Database.SetConnectionString($"{_connection};Username={role}");
        await db.Database.OpenConnectionAsync();

        for (int round = 1; round <= 2; round++)
        {
            (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(round - 1);
            db.Add(CreateExpensive(id: 10 + round));
            await db.SaveChangesAsync();
            (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(round);
        }

        shop.GetNotices().ShouldContain("unknown_values Offers");
    }

    [Fact]
    public async Task A_row_whose_generated_key_is_not_among_the_highest_is_read_after_the_commit()
    {
        await using Shop shop = await StartAsync("""
            ALTER TABLE "Offers" ALTER "Id" RESTART 20;
            INSERT INTO "Offers" ("Id", "Cents", "Shelf", "SaleEnds", "BrandId", "LabelId")
            SELECT n, 0, 1, "SaleEnds", 1, "LabelId" FROM "Offers", generate_series(100, 150) n WHERE "Id" = 1
            """);
        (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(0);

        await SaveAsync(shop, "generated keys", round: 1);

        (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(2);
        shop.GetNotices().ShouldBeEmpty();
    }

    [Fact]
    public async Task A_serializable_save_takes_no_predicate_lock_for_its_new_rows()
    {
        await using Shop shop = await StartAsync();
        string serializable = $"{_connection};Options=-c default_transaction_isolation=serializable";
        await using var overlapping = new NpgsqlConnection(serializable);
        await overlapping.OpenAsync();
        await overlapping.ExecuteAsync("""BEGIN; SELECT count(*) FROM "Coupons" """);
        await using var db = new ShopContext(shop.Get<DbContextOptions<ShopContext>>());
        db.Database.SetConnectionString(serializable);
        await db.Database.OpenConnectionAsync();

        db.Add(new Category { Id = 9 });
        await db.SaveChangesAsync();

        (await overlapping.ExecuteScalarAsync<int>("""
            SELECT count(*) FROM pg_locks WHERE mode = 'SIReadLock' AND relation::regclass::text LIKE '%Categories%'
            """)).ShouldBe(0);
    }

    private static Task<int> CountExpensiveAsync(Shop shop, int shelf) => shop.ReadAsync(
        $"shelf:{shelf}", db => db.Offers.Where(offer => offer.Shelf == shelf && offer.Cents > 900).ToList().Count);

    private static Offer CreateExpensive(int id)
    {
        var offer = Offer.Create(1);
        offer.Id = id;
        offer.Cents = 999;
        return offer;
    }

    // Makes an offer of shelf 2 expensive.
    private static async Task SaveAsync(Shop shop, string how, int round)
    {
        int id = (3 * round) - 2;
        await using DbContext db =
            how is "other model" ? shop.Get<IDbContextFactory<PricingContext>>().CreateDbContext() : shop.Open();
        if (how is "open connection") await db.Database.OpenConnectionAsync();
        switch (how)
        {
            case "insert":
                db.Add(CreateExpensive(10 + round));
                break;
            case "generated keys":
                db.AddRange(CreateExpensive(id: 0), CreateExpensive(id: 0));
                break;
            case "ExecuteUpdate":
                await db.Set<Offer>().Where(o => o.Id == id)
                    .ExecuteUpdateAsync(set => set.SetProperty(o => o.Cents, 999));
                break;
            case "other model":
                db.Attach(new PriceRow { Id = id }).Entity.Cents = 999;
                break;
            default:
                db.Attach(new Offer { Id = id }).Entity.Cents = 999;
                break;
        }

        if (how is "many tables" or "many batches")
        {
            db.Attach(new Label { Id = Label.IdOf(1) }).Entity.Color = round;
            db.AddRange(CreateExpensive(id: 0), new Stock { Store = 5, Item = round }, new Payment { Id = round });
            db.Add(new Follower { BrandId = 1, Person = round });
        }

        _ = how is "synchronous" ? db.SaveChanges() : await db.SaveChangesAsync();
        if (how is "open connection") await db.Database.CloseConnectionAsync();
    }

    // Returns the commands that an action sends in its own async flow.
    private static async Task<string[]> TraceAsync(Func<Task> action)
    {
        ConcurrentQueue<string> commands = [];
        using var trace = new Activity("test");
        trace.Start();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name is "Npgsql",
            Sample = (ref options) => options.Parent.TraceId == trace.TraceId
                ? ActivitySamplingResult.AllData
                : ActivitySamplingResult.None,
            ActivityStopped = activity =>
            {
                bool isOwn = activity.TraceId == trace.TraceId;
                if (isOwn && activity.GetTagItem("db.query.text") is string sql) commands.Enqueue(sql);
            },
        };
        ActivitySource.AddActivityListener(listener);
        await action();
        commands.ShouldNotBeEmpty();
        return [.. commands];
    }

    private async Task<Shop> StartAsync(string setup = "SELECT", Action<DbContextOptionsBuilder>? configure = null)
    {
        if (configure is null) _connection = await postgres.NewDatabaseAsync();
        Shop shop = await Shop.StartAsync(_connection, configure: pinyon =>
        {
            // No entry ages, so none is reloaded because of the machine's speed.
            pinyon.Services.AddSingleton<TimeProvider>(new FakeTimeProvider());
            pinyon.Services.ConfigureDbContext<ShopContext>(options => configure?.Invoke(options));
        });
        await ExecuteAsync(_connection, setup);
        await EndSessionsAsync(_connection);
        await shop.ReadCountersAsync();
        return shop;
    }
}
