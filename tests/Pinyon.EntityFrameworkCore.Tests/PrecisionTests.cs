using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Transactions;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Query;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests that a change keeps the results that it cannot affect.</summary>
public sealed class PrecisionTests(Databases databases) : IClassFixture<Databases>
{
    // Offer 6 is on shelf 1, and has brand 1 and label 3. Every query concerns shelf 2, brand 2 or label 2.
    private static readonly string[] PreciseQueries =
    [
        "list", "filtered list", "top of a list", "two lists", "list by GUID", "slug", "children", "filtered children",
        "parents", "count by key part", "counted children", "any match", "any match with children",
        "any match with its parent",
    ];

    [Theory]
    [MemberData(nameof(Databases.Kinds), MemberType = typeof(Databases))]
    public async Task Changes_to_other_rows_and_values_keep_lists_lookups_and_their_joined_rows(DatabaseKind kind)
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(kind));
        await using ShopContext db = shop.Open();
        await db.Offers.Where(offer => offer.Id == 1).ExecuteUpdateAsync(set => set.SetProperty(o => o.BrandId, 2));
        foreach (string name in PreciseQueries) await ReadAsync(shop, name, 2);

        db.Attach(new Offer { Id = 6 }).Entity.Cents = 999;
        db.Add(new Follower { BrandId = 1, Person = 2 });
        db.Add(new Brand { Id = 4, Slug = "s4" });
        (await db.Brands.FindAsync(1))!.Rank = 2;
        (await db.Labels.FindAsync(Label.IdOf(3)))!.Color = 7;
        await db.SaveChangesAsync();

        // MySQL's provider stores GUIDs as text, which a writer with another model cannot recognize. Its driver
        // does not show that an ordered result has ended after its first row.
        string[] imprecise = kind is DatabaseKind.MySql ? ["top of a list", "list by GUID", "filtered children"] : [];
        List<string> missing = [];
        foreach (string name in PreciseQueries)
        {
            if (!await IsCachedAsync(shop, name)) missing.Add(name);
        }

        missing.ShouldBe(imprecise);
        shop.GetNotices().ShouldBeEmpty();
    }

    [Theory]
    [MemberData(nameof(Databases.Kinds), MemberType = typeof(Databases))]
    public async Task A_change_to_a_key_with_a_text_part_keeps_the_queries_by_other_values_of_its_other_parts(
        DatabaseKind kind)
    {
        string[] queries = ["keywords", "key with text", "joined keywords", "captions", "captions by line"];
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(kind));
        foreach (string name in queries) await ReadAsync(shop, name, 2);

        foreach (string change in new[] { "keyword", "keyword", "update by key part", "deleted keyword", "caption" })
        {
            await using ShopContext db = shop.Open();
            ListWorkload.Changes[change](db, 1, change.Length * 3);
            await db.SaveChangesAsync();
        }

        // MySql.Data does not show that an ordered result has ended after its first row.
        string? imprecise = kind is DatabaseKind.MySql ? "joined keywords" : null;
        foreach (string name in queries) (await IsCachedAsync(shop, name)).ShouldBe(name != imprecise, name);
        shop.GetNotices().ShouldBeEmpty();
    }

    [Fact]
    public async Task A_replaced_SQL_generator_makes_entries_depend_on_every_table_and_warns_once()
    {
        await using Shop shop = await Shop.StartAsync();
        await shop.ReadAsync("raw", each => each.Labels.FromSql($"SELECT * FROM Labels").Count());
        shop.GetNotices().ShouldBeEmpty();
        var options = new DbContextOptionsBuilder<ShopContext>(shop.Get<DbContextOptions<ShopContext>>());
        await using var db = new ShopContext(options.ReplaceService<IQuerySqlGeneratorFactory, Generators>().Options);
        await shop.ReadAsync("labels", _ => db.Labels.Count());
        await shop.ReadAsync("brands", _ => db.Brands.Count());
        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("labels")).Found.ShouldBeTrue();

        db.Add(new Payment());
        await db.SaveChangesAsync();

        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("labels")).Found.ShouldBeFalse();
        shop.Log.Count(line => line.Contains(nameof(IQuerySqlGeneratorFactory))).ShouldBe(1);
    }

    [Fact]
    public async Task A_transaction_of_many_tables_sends_one_more_command_after_its_commit()
    {
        await using Shop shop = await Shop.StartAsync(await databases.Postgres.NewDatabaseAsync());
        await using ShopContext db = shop.Open();
        db.Attach(new Offer { Id = 6 }).Entity.Cents = 999;
        db.Attach(new Brand { Id = 1 }).Entity.Rank = 2;

        // An instance reads the counters once before its first save.
        Counters.DatabaseMonitor monitor = shop.GetMonitor();
        await Wait.UntilAsync(() => monitor.Positions is not null);
        List<string?> commands = [];
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name is "Npgsql",
            Sample = (ref _) => ActivitySamplingResult.AllData,
            ActivityStopped = activity =>
            {
                bool isOwn = Equals(activity.GetTagItem("db.namespace"), db.Database.GetDbConnection().Database);
                if (isOwn) commands.Add(activity.GetTagItem("db.query.text") as string);
            },
        };
        ActivitySource.AddActivityListener(listener);

        db.Database.AutoSavepointsEnabled = false;
        await db.Database.BeginTransactionAsync();
        await db.SaveChangesAsync();
        await db.Database.CommitTransactionAsync();

        commands.Select(sql => sql![..6]).ShouldBe(["UPDATE", "SELECT"]);
    }

    [Fact]
    public async Task A_commit_whose_rows_cannot_be_read_invalidates_lists_but_keeps_lookups()
    {
        await using Shop shop = await Shop.StartAsync(await databases.Postgres.NewDatabaseAsync());
        await ReadAsync(shop, "list", 2);
        await shop.ReadAsync("lookup", db => $"{db.Offers.Find(1)}");

        using (var ambient = new TransactionScope(TransactionScopeAsyncFlowOption.Enabled))
        {
            await using ShopContext db = shop.Open();
            db.Attach(new Offer { Id = 6 }).Entity.Shelf = 2;
            await db.SaveChangesAsync();
            ambient.Complete();
        }

        (await IsCachedAsync(shop, "list"), await IsCachedAsync(shop, "lookup")).ShouldBe((false, true));
        shop.GetNotices().ShouldBe(["unknown_values Offers"]);
    }

    [Theory]
    [InlineData(250, true)]
    [InlineData(301, false)]
    public async Task A_list_with_too_many_rows_depends_on_its_table(int rows, bool isKept)
    {
        await using Shop shop = await Shop.StartAsync();
        await using ShopContext db = shop.Open();
        db.AddRange(Enumerable.Range(100, rows).Select(id => Offer.Create((3 * id) + 1)));
        await db.SaveChangesAsync();
        await ReadAsync(shop, "list", 2);

        db.Attach(new Offer { Id = 6 }).Entity.Cents = 999;
        await db.SaveChangesAsync();

        (await IsCachedAsync(shop, "list")).ShouldBe(isKept);
    }

    [Fact]
    public async Task An_entry_of_very_many_overlapping_lists_depends_on_the_last_one_too()
    {
        await using Shop shop = await Shop.StartAsync();
        await using ShopContext db = shop.Open();
        db.AddRange(Enumerable.Range(100, 250).Select(Offer.Create));
        await db.SaveChangesAsync();
        PinyonHybridCache cache = shop.Get<PinyonHybridCache>();
        await cache.GetOrCreateAsync("page", async _ =>
        {
            foreach (int first in Enumerable.Range(100, 200))
            {
                int[] ids = [.. Enumerable.Range(first, 50)];
                await shop.ReadAsync($"list:{first}", each => each.Offers.Count(offer => ids.Contains(offer.Id)));
            }

            return $"{await shop.ReadPriceAsync(1)}";
        });

        await db.Products.ExecuteUpdateAsync(set => set.SetProperty(product => product.Cents, 7));

        (await IsCachedAsync(shop, "page")).ShouldBeFalse();
    }

    [Fact]
    public async Task A_raw_command_invalidates_only_its_declared_tables()
    {
        await using Shop shop = await Shop.StartAsync();
        await using ShopContext db = shop.Open();
        await shop.ReadPriceAsync(1);
        await ReadAsync(shop, "slug", 1);

        using (db.Database.ChangesOnly()) await db.Database.ExecuteSqlRawAsync("PRAGMA busy_timeout = 999");
        (await IsCachedAsync(shop, "slug")).ShouldBeTrue();
        using (db.Database.ChangesOnly(typeof(Brand))) db.Database.ExecuteSqlRaw("UPDATE Brands SET Rank = 7");
        (await IsCachedAsync(shop, "slug"), await shop.HasPriceAsync(1)).ShouldBe((false, true));
        await db.Database.ExecuteSqlRawAsync("PRAGMA busy_timeout = 999");

        (await shop.HasPriceAsync(1)).ShouldBeFalse();
        shop.GetNotices().ShouldBe(
            ["declared Brands", "cascade Offers", "cascade Followers", "raw_command"], ignoreOrder: true);
        Should.Throw<ArgumentException>(() => db.Database.ChangesOnly(typeof(string))).Message.ShouldContain("table");
    }

    [Fact]
    public async Task A_trigger_invalidates_only_its_declared_tables()
    {
        await using Shop shop = await Shop.StartAsync();
        var options = new DbContextOptionsBuilder<ShopContext>(shop.Get<DbContextOptions<ShopContext>>());
        await using var db = new ShopContext(options.ReplaceService<IModelCustomizer, TriggerDeclarer>().Options);
        await shop.ReadPriceAsync(1);
        (await ReadStockAsync()).ShouldBe(1000);

        db.Add(new Delivery());
        await db.SaveChangesAsync();

        (await ReadStockAsync(), await shop.HasPriceAsync(1)).ShouldBe((1001, true));

        Task<int> ReadStockAsync() => shop.ReadAsync("stock", each => each.Stocks.Find(2, 1)!.Count);
    }

    [Fact]
    public async Task A_metric_names_the_effect_the_cause_and_the_table_of_a_broad_invalidation()
    {
        await using Shop shop = await Shop.StartAsync();
        List<string> measurements = [];
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            bool isOwn = instrument.Meter.Scope == shop.Get<IMeterFactory>();
            if (isOwn && instrument.Name is "pinyon.dependency.notices") listener.EnableMeasurementEvents(instrument);
        };
        listener.SetMeasurementEventCallback<long>((_, _, tags, _) => measurements.Add(string.Concat(tags.ToArray())));
        await using ShopContext db = shop.Open();
        await db.Stocks.ExecuteDeleteAsync();

        listener.Start();
        listener.RecordObservableInstruments();

        measurements.ShouldBe(["[pinyon.effect, invalidates_table][pinyon.cause, unknown_key][pinyon.table, Stocks]"]);
    }

    private static Task<string> ReadAsync(Shop shop, string name, int id) =>
        shop.ReadAsync(name, db => $"{ListWorkload.Queries[name](db, id)}");

    private static async Task<bool> IsCachedAsync(Shop shop, string key) =>
        (await shop.Get<PinyonHybridCache>().TryGetAsync<string>(key)).Found;

    private sealed class Generators(QuerySqlGeneratorDependencies dependencies) : IQuerySqlGeneratorFactory
    {
        public QuerySqlGenerator Create() => new(dependencies);
    }

    private sealed class TriggerDeclarer(ModelCustomizerDependencies dependencies) : ModelCustomizer(dependencies)
    {
        public override void Customize(ModelBuilder modelBuilder, DbContext context)
        {
            base.Customize(modelBuilder, context);
            modelBuilder.Entity<Delivery>().ToTable(table => table.HasTrigger("restock").ChangesOnly(typeof(Stock)));
        }
    }
}
