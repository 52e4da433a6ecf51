using System.Data.Common;
using System.Transactions;
using Microsoft.EntityFrameworkCore.Query.SqlExpressions;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.Hosting;
using Pinyon.Testing;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests which entries stay cached, and which results are not cached at all.</summary>
public sealed class DependencyTests(Databases databases) : IClassFixture<Databases>
{
    public static MatrixTheoryData<DatabaseKind, string> RowChanges =>
        new(Enum.GetValues<DatabaseKind>(), ["price", "owned", "update by key"]);

    [Theory]
    [MemberData(nameof(RowChanges))]
    public async Task A_change_to_one_row_keeps_the_entries_of_other_rows(DatabaseKind kind, string change)
    {
        await using Shop shop = await StartWarmAsync(kind);

        await ChangeAsync(shop, change, id: 1);

        (await shop.HasPriceAsync(1)).ShouldBeFalse();
        (await shop.HasPriceAsync(2)).ShouldBeTrue();
    }

    [Theory]
    [InlineData(DatabaseKind.Sqlite)]
    [InlineData(DatabaseKind.PostgreSql)]
    public async Task Rollbacks_and_changes_to_other_tables_remove_nothing(DatabaseKind kind)
    {
        await using Shop shop = await StartWarmAsync(kind);
        await using ShopContext db = shop.Open();
        await using (await db.Database.BeginTransactionAsync()) await db.Products.ExecuteDeleteAsync();
        await using (IDbContextTransaction empty = await db.Database.BeginTransactionAsync()) await empty.CommitAsync();
        if (kind is DatabaseKind.PostgreSql)
        {
            using var ambient = new TransactionScope(TransactionScopeAsyncFlowOption.Enabled);
            await db.Products.ExecuteDeleteAsync();
        }

        await ChangeAsync(shop, "stock", id: 1);
        await db.Stocks.ExecuteDeleteAsync();
        await db.Products.Where(product => product.Cents < 0).ExecuteDeleteAsync();
        await db.Database.CanConnectAsync();

        // SQLite repeats the previous row count for DDL, so there even a call without migrations invalidates.
        if (kind is DatabaseKind.PostgreSql) await db.Database.MigrateAsync();

        (await shop.HasPriceAsync(1)).ShouldBeTrue();
    }

    [Fact]
    public async Task A_transaction_from_ADO_NET_removes_nothing_after_a_rollback_and_only_its_own_changes()
    {
        await using Shop shop = await StartWarmAsync();
        await using ShopContext db = shop.Open();
        foreach (int id in new[] { 1, 2 })
        {
            await db.Database.OpenConnectionAsync();
            await db.Database.UseTransactionAsync(await db.Database.GetDbConnection().BeginTransactionAsync());
            Workload.Changes["update by key"](db, id, 7);
            await (id == 1 ? db.Database.RollbackTransactionAsync() : db.Database.CommitTransactionAsync());
            await db.Database.CloseConnectionAsync();
        }

        (await shop.HasPriceAsync(1), await shop.HasPriceAsync(2)).ShouldBe((true, false));
    }

    [Theory]
    [MemberData(nameof(Databases.Kinds), MemberType = typeof(Databases))]
    public async Task A_result_from_a_transaction_that_EF_Core_does_not_know_is_not_cached(DatabaseKind kind)
    {
        await using Shop shop = await StartWarmAsync(kind);
        await using ShopContext db = shop.Open();
        await db.Database.OpenConnectionAsync();
        await using (await db.Database.GetDbConnection().BeginTransactionAsync())
        {
            Workload.Changes["update by key"](db, 1, 7);
            (await ReadAsync()).ShouldBe(7);
        }

        (await ReadAsync()).ShouldBe(0);
        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("sum")).Found.ShouldBeTrue();

        ValueTask<int> ReadAsync() => shop.Get<PinyonHybridCache>()
            .GetOrCreateAsync("sum", async token => await db.Products.SumAsync(product => product.Cents, token));
    }

    [Theory]
    [MemberData(nameof(Databases.Kinds), MemberType = typeof(Databases))]
    public async Task A_commit_that_EF_Core_does_not_see_invalidates_when_its_connection_closes(DatabaseKind kind)
    {
        await using Shop shop = await StartWarmAsync(kind);
        await using (ShopContext db = shop.Open())
        {
            await db.Database.OpenConnectionAsync();
            await using DbTransaction transaction = await db.Database.GetDbConnection().BeginTransactionAsync();
            Workload.Changes["price"](db, 1, 7);
            await db.SaveChangesAsync();
            (await shop.HasPriceAsync(1)).ShouldBeFalse();
            (await shop.ReadPriceAsync(1)).ShouldBe(0);
            await transaction.CommitAsync();
        }

        (await shop.ReadPriceAsync(1), await shop.HasPriceAsync(2)).ShouldBe((7, true));
    }

    [Fact]
    public async Task A_function_with_a_custom_translation_depends_on_any_table_but_a_count_does_not()
    {
        string database = await databases.Postgres.NewDatabaseAsync();
        await using Shop shop = await Shop.StartAsync(database, configure: pinyon => pinyon
            .AddEntityFrameworkCore<TranslatingContext>().Services
            .AddDbContextFactory<TranslatingContext>(db => db.AllowManyConfigurations().UseNpgsql(database)));
        await using TranslatingContext db = shop.Get<IDbContextFactory<TranslatingContext>>().CreateDbContext();
        await shop.ReadAsync("count", _ => db.Payments.Count());
        await ChangeAsync(shop, "price", id: 1);
        (await shop.Get<PinyonHybridCache>().TryGetAsync<int>("count")).Found.ShouldBeTrue();
        await ChangeAsync(shop, "payment", id: 1);
        (await CountReviewsAsync()).ShouldBe((0, 0));

        await ChangeAsync(shop, "review", id: 1);

        (await CountReviewsAsync()).ShouldBe((1, 1));

        async Task<(int, int)> CountReviewsAsync() => (
            await shop.ReadAsync("renamed", _ => db.Payments.Sum(each => TranslatingContext.Renamed(each.Id))),
            await shop.ReadAsync("inlined", _ => db.Payments.Sum(each => TranslatingContext.Inlined(each.Id))));
    }

    [Fact]
    public async Task A_result_whose_query_runs_during_serialization_is_not_cached()
    {
        await using Shop shop = await Shop.StartAsync();
        await using ShopContext db = shop.Open();
        (await ReadAsync()).Value.ShouldBe(0);

        await ChangeAsync(shop, "price", id: 1);

        (await ReadAsync()).Value.ShouldBe(7);
        shop.Log.ShouldContain(line => line.Contains("Serializing the value ran a query"));

        ValueTask<LazyNumber> ReadAsync() => shop.Get<PinyonHybridCache>().GetOrCreateAsync(
            "prices", _ => new ValueTask<LazyNumber>(new LazyNumber(() => db.Products.Sum(product => product.Cents))));
    }

    [Fact]
    public async Task Changes_that_cannot_reach_the_database_remove_nothing()
    {
        await using Shop shop = await StartWarmAsync();
        await using ShopContext db = shop.Open();
        db.Database.SetConnectionString("Data Source=missing/shop.db");
        db.Add(new Product());

        await Should.ThrowAsync<Exception>(() => db.SaveChangesAsync());
        await Should.ThrowAsync<Exception>(() => db.Products.ExecuteDeleteAsync());

        (await shop.HasPriceAsync(1)).ShouldBeTrue();
    }

    [Fact]
    public async Task A_raw_command_that_fails_halfway_invalidates()
    {
        await using Shop shop = await StartWarmAsync();
        await using ShopContext db = shop.Open();

        await Should.ThrowAsync<Exception>(() => db.Database.ExecuteSqlRawAsync("UPDATE Products SET Cents = 7; oops"));

        (await shop.ReadPriceAsync(1)).ShouldBe(7);
    }

    [Theory]
    [MemberData(nameof(Databases.Kinds), MemberType = typeof(Databases))]
    public async Task A_query_that_tracks_nothing_is_cached_although_its_context_tracks_entities(DatabaseKind kind)
    {
        await using Shop shop = await Shop.StartAsync(await databases.NewAsync(kind));
        for (int request = 0; request < 20; request++)
        {
            await using ShopContext db = shop.Open();
            (await db.Products.FindAsync(1))!.Cents = 7;
            (await shop.Get<PinyonHybridCache>().GetOrCreateAsync("sum", async token =>
                await db.Products.SumAsync(product => product.Cents, token)
                + db.Products.AsNoTrackingWithIdentityResolution().Single(product => product.Id == 1).Cents))
                .ShouldBe(0);
        }

        shop.Loads.ShouldBe(1);
    }

    [Fact]
    public async Task A_page_that_calls_Find_and_then_reads_a_fragment_is_cached_with_its_fragment()
    {
        await using Shop shop = await Shop.StartAsync();
        PinyonHybridCache cache = shop.Get<PinyonHybridCache>();
        for (int request = 0; request < 20; request++)
        {
            await using ShopContext db = shop.Open();
            await cache.GetOrCreateAsync("page", async token => (await db.Products.FindAsync([1], token))!.Cents
                + await shop.ReadAsync("fragment", _ => db.Labels.Count()));
        }

        shop.Loads.ShouldBe(2);
    }

    [Theory]
    [InlineData("Find")]
    [InlineData("query")]
    [InlineData("Local")]
    public async Task A_result_from_tracked_entities_is_not_cached_and_is_logged_once(string how)
    {
        await using Shop shop = await Shop.StartAsync();
        await using ShopContext db = shop.Open();
        (await db.Products.FindAsync(1))!.Cents = 7;

        for (int i = 0; i < 2; i++)
        {
            (await shop.Get<PinyonHybridCache>().GetOrCreateAsync("price:1", async token => how switch
            {
                "Find" => (await db.Products.FindAsync([1], token))!.Cents,
                "query" => (await db.Products.SingleAsync(product => product.Id == 1, token)).Cents,
                _ => db.Products.Local.Single().Cents,
            })).ShouldBe(7);
        }

        (await shop.ReadPriceAsync(1)).ShouldBe(0);
        shop.Log.Count(line => line.Contains("already tracked entities")).ShouldBe(1);
    }

    [Fact]
    public async Task A_caller_that_waits_for_a_factory_in_a_transaction_runs_its_own_factory()
    {
        await using Shop shop = await Shop.StartAsync();
        await using ShopContext db = shop.Open();
        await using IDbContextTransaction transaction = await db.Database.BeginTransactionAsync();
        await db.Products.ExecuteUpdateAsync(set => set.SetProperty(product => product.Cents, 7));
        var hasJoined = new TaskCompletionSource();
        ValueTask<int> uncommitted = shop.Get<PinyonHybridCache>().GetOrCreateAsync("price:1", async token =>
        {
            await hasJoined.Task;
            return await db.Products.MaxAsync(product => product.Cents, token);
        });
        await Wait.UntilAsync(() => shop.Loads == 1);

        Task<int> waiter = shop.ReadPriceAsync(1);
        hasJoined.SetResult();

        (await uncommitted, await waiter).ShouldBe((7, 0));
        shop.Log.ShouldContain(line => line.Contains("open transaction"));
    }

    [Theory]
    [InlineData(1, "db:main/categories/row:1")]
    [InlineData(50, "db:main/categories/row:50")]
    [InlineData(500, "db:main/categories/any-row")]
    public async Task Explain_names_the_rows_of_an_entry_or_their_table(int rows, string tag)
    {
        await using Shop shop = await Shop.StartAsync();
        await shop.ReadAsync("ranks", db => Enumerable.Range(1, rows).Sum(id => db.Categories.Find(id)?.Rank));

        KeyExplanation explanation = await shop.Get<PinyonNode>().GetGroup("hybrid").ExplainAsync("ranks");

        explanation.Tags.ShouldContain(tag);
    }

    [Fact]
    public async Task A_commit_invalidates_keyed_caches_too()
    {
        await using Shop shop = await Shop.StartAsync(configure: pinyon => pinyon.AddKeyedHybridCache("pages"));
        var pages = shop.Instances[0].Services.GetRequiredKeyedService<PinyonHybridCache>("pages");
        await using ShopContext db = shop.Open();
        await pages.GetOrCreateAsync("count", async token => await db.Products.CountAsync(token));
        (await pages.TryGetAsync<int>("count")).Found.ShouldBeTrue();

        await db.Products.ExecuteDeleteAsync();

        (await pages.TryGetAsync<int>("count")).Found.ShouldBeFalse();
    }

    // Without a bound on staleness, only the replay can end the old entry.
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_commit_succeeds_while_the_cache_is_unreachable_and_its_removal_is_replayed(bool hasBound)
    {
        await using Shop shop = await Shop.StartAsync();
        void Register(PinyonBuilder pinyon) => shop.Register(hasBound
            ? pinyon
            : pinyon.AddEntityFrameworkCore<ShopContext>(options => options.MaxStaleness = Timeout.InfiniteTimeSpan));

        await Task.Run(() => VirtualCluster.Run(1, Register, async cluster =>
        {
            VirtualNode server = cluster.Nodes[0];
            VirtualNode client = await cluster.AddClientAsync();
            (await CountAsync()).ShouldBe(3);
            cluster.Partition(client);

            using ShopContext writer = client.Get<IDbContextFactory<ShopContext>>().CreateDbContext();
            Task<int> commit = writer.Products.ExecuteDeleteAsync();
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(30));
            await cluster.InRealTimeAsync(() => commit);
            (await CountAsync()).ShouldBe(hasBound ? 0 : 3);
            await cluster.HealAsync();
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(30));

            (await CountAsync()).ShouldBe(0);

            ValueTask<int> CountAsync() => server.Get<PinyonHybridCache>().GetOrCreateAsync("count", _ =>
            {
                using ShopContext db = server.Get<IDbContextFactory<ShopContext>>().CreateDbContext();
                return new ValueTask<int>(db.Products.Count());
            });
        }));
    }

    [Fact]
    public async Task A_missing_cache_or_context_stops_the_start_with_the_fix()
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new());
        builder.AddPinyon().AddEntityFrameworkCore<ShopContext>();
        using IHost host = builder.Build();

        Exception error = await Should.ThrowAsync<Exception>(() => host.StartAsync());

        error.Message.ShouldContain("AddHybridCache");
        error.Message.ShouldContain("AddDbContext");
    }

    private static async Task ChangeAsync(Shop shop, string change, int id)
    {
        await using ShopContext db = shop.Open();
        Workload.Changes[change](db, id, 7);
        await db.SaveChangesAsync();
    }

    private async Task<Shop> StartWarmAsync(DatabaseKind kind = DatabaseKind.Sqlite)
    {
        Shop shop = await Shop.StartAsync(await databases.NewAsync(kind));
        await shop.ReadPriceAsync(1);
        await shop.ReadPriceAsync(2);
        return shop;
    }

    /// <summary>Has two functions that read the reviews, although neither appears in the SQL by its name.</summary>
    private sealed class TranslatingContext(DbContextOptions<TranslatingContext> options) : DbContext(options)
    {
        public DbSet<Payment> Payments => Set<Payment>();

        public static int Renamed(int id) => throw new NotSupportedException();

        public static int Inlined(int id) => throw new NotSupportedException();

        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder.HasDbFunction(() => Renamed(0)).HasTranslation(arguments => new SqlFunctionExpression(
                "\"CountReviews\"", arguments, nullable: false, [false], typeof(int), arguments[0].TypeMapping));
            modelBuilder.HasDbFunction(() => Inlined(0)).HasTranslation(arguments => new SqlFragmentExpression(
                """(SELECT count(*) FROM "Reviews")""", typeof(int), arguments[0].TypeMapping));
        }
    }

    /// <summary>Behaves like an entity with a lazy navigation.</summary>
    private sealed class LazyNumber(Func<int>? load)
    {
        public LazyNumber()
            : this(load: null)
        {
        }

        public int? Value
        {
            get => field ??= load?.Invoke();
            set;
        }
    }
}
