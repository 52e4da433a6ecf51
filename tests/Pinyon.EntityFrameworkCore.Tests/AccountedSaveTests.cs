using System.Collections.Concurrent;
using System.Diagnostics;
using Dapper;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Npgsql;
using Pinyon.EntityFrameworkCore.Counters;
using Pinyon.TestKit.Processes;
using static Pinyon.EntityFrameworkCore.Tests.AccountedShop;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests the new values of a write to PostgreSQL whose command also returns the counters.</summary>
public sealed class AccountedSaveTests(PostgresServer postgres) : IClassFixture<PostgresServer>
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
    [InlineData("generated key")]
    [InlineData("generated keys")]
    [InlineData("many tables")]
    [InlineData("many batches")]
    [InlineData("ExecuteUpdate")]
    [InlineData("trigger")]
    [InlineData("several schemas")]
    [InlineData("PostgreSQL 18")]
    [InlineData("prepared")]
    [InlineData("PgBouncer")]
    public async Task A_save_reaches_exactly_the_lists_of_its_new_values_with_one_further_command(string how)
    {
        Dictionary<string, string> setups = new()
        {
            ["trigger"] = """
                CREATE TRIGGER keep BEFORE UPDATE ON "Offers" FOR EACH ROW
                EXECUTE FUNCTION suppress_redundant_updates_trigger()
                """,
            ["several schemas"] =
                """CREATE SCHEMA tenant; CREATE TABLE tenant."Offers" (LIKE "Offers" INCLUDING ALL)""",
        };
        await using var newest = new TestDatabase("postgres") { PostgresFolder = TestDatabase.Postgres18 };
        _connection = how is "PostgreSQL 18"
            ? await StartServerAsync(newest)
            : await postgres.NewDatabaseAsync(how is "prepared" ? "Max Auto Prepare=20" : "");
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

            commands.Count(sql => sql[..6] is not ("UPDATE" or "INSERT")).ShouldBe(1);
            (await CountExpensiveAsync(shop, shelf: 2)).ShouldBeGreaterThan(count);
        }

        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("shelf:1")).Found.ShouldBeTrue();
        shop.GetNotices().ShouldBeEmpty();
    }

    [Fact]
    public async Task Saves_of_different_rows_send_the_same_text()
    {
        await using Shop shop = await StartAsync();

        string[] first = await TraceAsync(() => SaveAsync(shop, "stub", round: 1));
        string[] second = await TraceAsync(() => SaveAsync(shop, "stub", round: 2));

        second.ShouldBe(first);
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
    [InlineData("""DROP "Shelf" """, """ADD gone int; ALTER TABLE "Offers" DROP gone, ADD "Shelf" int DEFAULT 2""")]
    [InlineData("""ALTER "Shelf" TYPE oid""", """ALTER "Shelf" TYPE int""")]
    [InlineData("ADD extra int", "ALTER extra TYPE text")]
    [InlineData("ADD extra int", """RENAME TO old; CREATE VIEW "Offers" AS SELECT * FROM old""")]
    [InlineData("""DROP "Shelf" """, """
        RENAME TO old; CREATE TABLE "Offers" AS SELECT *, 2 AS "Shelf" FROM old
        """)]
    public async Task A_row_enters_its_list_although_the_columns_have_changed_since_the_last_reading(
        string before, string after)
    {
        await using Shop shop = await StartAsync($"""ALTER TABLE "Offers" {before}""");
        DatabasePositions? latest = shop.GetMonitor().Positions;
        await ExecuteAsync(_connection, $"""ALTER TABLE "Offers" {after}""");
        (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(0);
        shop.GetMonitor().Positions.ShouldBeSameAs(latest);

        await SaveAsync(shop, "other model", round: 1);

        (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(1);
    }

    [Theory]
    [InlineData("SELECT", """ALTER TABLE "Offers" ADD "Shelf" int DEFAULT 2""")]
    [InlineData("SELECT", """
        ALTER TABLE "Offers" ADD gone int; ALTER TABLE "Offers" DROP gone, ADD "Shelf" int DEFAULT 2
        """)]
    [InlineData(
        """ALTER TABLE "Offers" ADD share int GENERATED ALWAYS AS (1 / ("Cents" - 999)), ADD "Shelf" int DEFAULT 2""",
        "SELECT")]
    public async Task A_row_enters_its_list_despite_new_or_failing_virtual_columns_in_PostgreSQL_18(
        string before, string after)
    {
        await using var newest = new TestDatabase("postgres") { PostgresFolder = TestDatabase.Postgres18 };
        _connection = await StartServerAsync(newest);
        await using Shop shop = await StartAsync($"""ALTER TABLE "Offers" DROP "Shelf"; {before}""", _ => { });
        await ExecuteAsync(_connection, after);
        (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(0);

        await SaveAsync(shop, "other model", round: 1);

        (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(1);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_table_without_values_is_not_read_and_its_row_still_enters_the_list_of_a_new_column(
        bool isInTransaction)
    {
        _connection = await postgres.NewDatabaseAsync();
        await using Shop shop = await Shop.StartAsync(_connection, configure: pinyon =>
        {
            AddClock(pinyon);
            pinyon.AddEntityFrameworkCore<SaleContext>();
            pinyon.Services.AddDbContextFactory<SaleContext>(
                options => options.UseNpgsql(_connection).AllowManyConfigurations());
        });
        await ExecuteAsync(
            _connection, """ALTER TABLE "Offers" DROP "Cents", DROP "Shelf", DROP "BrandId", DROP "LabelId" """);
        await EndSessionsAsync(_connection);
        await WaitForFirstReadingAsync(shop);
        await ExecuteAsync(_connection, """ALTER TABLE "Offers" ADD "Shelf" int DEFAULT 2""");
        (await CountSalesAsync()).ShouldBe(0);
        await using SaleContext db = shop.Get<IDbContextFactory<SaleContext>>().CreateDbContext();
        db.Update(new Sale { Id = 1, SaleEnds = DateTime.UnixEpoch.AddDays(1) });

        string[] commands = await TraceAsync(async () =>
        {
            if (isInTransaction) await db.Database.BeginTransactionAsync();
            await db.SaveChangesAsync();
            if (isInTransaction) await db.Database.CommitTransactionAsync();
        });

        commands.Where(sql => !sql.Contains("SAVEPOINT")).ShouldHaveSingleItem();
        (await CountSalesAsync()).ShouldBe(1);
        shop.GetNotices().ShouldBeEmpty();

        Task<int> CountSalesAsync() => shop.ReadAsync("sales", own => own.Offers
            .Where(offer => offer.Shelf == 2 && offer.SaleEnds > DateTime.UnixEpoch)
            .Select(offer => offer.Id).ToList().Count);
    }

    [Fact]
    public async Task An_insert_succeeds_although_the_type_of_its_key_has_just_changed()
    {
        await using Shop shop = await StartAsync();
        await ExecuteAsync(_connection, """
            ALTER TABLE "Offers" ALTER "Id" DROP IDENTITY; ALTER TABLE "Offers" ALTER "Id" TYPE text
            """);

        await SaveAsync(shop, "insert", round: 1);

        await using ShopContext db = shop.OpenUnobserved();
        (await db.Offers.CountAsync(offer => offer.Cents > 900)).ShouldBe(1);
    }

    [Theory]
    [InlineData("generated key")]
    [InlineData("synchronous")]
    public async Task A_save_that_returns_columns_gets_no_warning_about_a_further_result(string how)
    {
        ConcurrentQueue<string> warnings = [];
        WarningBehavior behavior = how is "synchronous" ? WarningBehavior.Log : WarningBehavior.Throw;
        _connection = await postgres.NewDatabaseAsync();
        await using Shop shop = await StartAsync("""ALTER TABLE "Offers" ALTER "Id" RESTART 20""", options => options
            .LogTo(warnings.Enqueue, [RelationalEventId.UnexpectedTrailingResultSetWhenSaving])
            .ConfigureWarnings(each => each.Default(behavior)));
        await using ShopContext db = shop.Open();
        Offer offer = db.Add(CreateExpensive(id: 0)).Entity;

        string[] commands = await TraceAsync(
            () => how is "synchronous" ? Task.FromResult(db.SaveChanges()) : db.SaveChangesAsync());

        (offer.Id, commands.Length, warnings.Count).ShouldBe((20, 2, 0));
        shop.GetNotices().ShouldBeEmpty();
    }

    [Theory]
    [InlineData("generated key")]
    [InlineData("stub")]
    [InlineData("synchronous")]
    [InlineData("ExecuteUpdate")]
    public async Task A_write_fails_if_its_commit_times_out_after_its_last_result(string how)
    {
        // The notice makes the server send the results that it has so far.
        _connection = await postgres.NewDatabaseAsync();
        await using Shop shop = await StartAsync(
            """
            ALTER TABLE "Offers" ALTER "Id" RESTART 20;
            CREATE FUNCTION stall() RETURNS trigger LANGUAGE plpgsql
                AS $$BEGIN RAISE INFO 'committing'; PERFORM pg_sleep(600); RETURN NULL; END$$;
            CREATE CONSTRAINT TRIGGER stall AFTER INSERT OR UPDATE ON "Offers" INITIALLY DEFERRED
                FOR EACH ROW EXECUTE FUNCTION stall()
            """,
            options => options.UseNpgsql(npgsql => npgsql.CommandTimeout(1)));

        Exception? error = await Record.ExceptionAsync(() => SaveAsync(shop, how, round: 1));

        error.ShouldNotBeNull().ToString().ShouldContain(nameof(TimeoutException));
    }

    [Theory]
    [InlineData("""REVOKE SELECT ON "Offers" FROM {0}""")]
    [InlineData("""REVOKE SELECT ON "Offers" FROM {0}; GRANT SELECT ("Id") ON "Offers" TO {0}""")]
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
        await using var db = new ShopContext(shop.Get<DbContextOptions<ShopContext>>());
        db.Database.SetConnectionString($"{_connection};Username={role}");

        for (int round = 1; round <= 2; round++)
        {
            (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(round - 1);
            db.Add(CreateExpensive(id: 10 + round));
            await db.SaveChangesAsync();
            (await CountExpensiveAsync(shop, shelf: 2)).ShouldBe(round);
        }

        shop.GetNotices().ShouldContain("unknown_values Offers");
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
        switch (how)
        {
            case "insert" or "generated key":
                db.Add(CreateExpensive(how is "insert" ? 10 + round : 0));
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
    }

    private static async Task<string> StartServerAsync(TestDatabase server)
    {
        await server.StartAsync();
        return $"{server.Connection};Database=new";
    }

    // Unlike ReadCountersAsync, this leaves no further reading behind, which could see the test's next change.
    private static Task WaitForFirstReadingAsync(Shop shop)
    {
        DatabaseMonitor monitor = shop.GetMonitor();
        return Wait.UntilAsync(() => monitor.SharedAt > 0);
    }

    // No entry ages, so none is reloaded because of the machine's speed.
    private static void AddClock(PinyonBuilder pinyon) =>
        pinyon.Services.AddSingleton<TimeProvider>(new FakeTimeProvider());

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
            AddClock(pinyon);
            pinyon.Services.ConfigureDbContext<ShopContext>(options => configure?.Invoke(options));
        });
        await ExecuteAsync(_connection, setup);
        await EndSessionsAsync(_connection);
        await WaitForFirstReadingAsync(shop);
        return shop;
    }

    private sealed class SaleContext(DbContextOptions<SaleContext> options) : DbContext(options)
    {
        public DbSet<Sale> Offers => Set<Sale>();
    }

    private sealed class Sale
    {
        public int Id { get; set; }

        public DateTime SaleEnds { get; set; }
    }
}
