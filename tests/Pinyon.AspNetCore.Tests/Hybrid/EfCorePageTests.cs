using System.Data.Common;
using System.Transactions;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Tests.Distributed;
using static Pinyon.AspNetCore.Tests.Hybrid.EfCorePage;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Runs docs/dotnet/efcore.md on SQLite. One instance writes, and both instances read.</summary>
[Trait("Tier", "integration")]
public sealed class EfCorePageTests : IAsyncLifetime
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("pinyon-efcore-");
    private readonly Instances _apps = new(1, 1);
    private readonly QueryObserver _queries = new();
    private ShopContext _db = null!;
    private Product _pine = null!;
    private int _loads;

    public async ValueTask InitializeAsync()
    {
        await _apps.StartAsync(Register);
        _db = CreateContext(_apps[0].Services);
        await _db.Database.EnsureCreatedAsync();
        _pine = _db.Add(new Product { Name = "Pine", Category = new() { Name = "Trees" } }).Entity;
        await _db.SaveChangesAsync();
        await ShouldReadAsync("Pine in Trees", loads: 1);
    }

    public async ValueTask DisposeAsync()
    {
        await _db.DisposeAsync();
        await _apps.DisposeAsync();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public void Every_type_in_the_EF_Core_guide_matches_the_tested_code()
    {
        string[] samples = HybridPageTests.Read("efcore").Split("```csharp")[2..];
        string tested = string.Concat(HybridPageTests.Read(nameof(EfCorePage)).Split());

        samples.Length.ShouldBe(3);
        foreach (string sample in samples) tested.ShouldContain(string.Concat(sample.Split("```")[0].Split()));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task SaveChanges_invalidates_only_the_affected_entries(bool isAsync)
    {
        _pine.Category.Name = "Conifers";
        await SaveAsync(isAsync);
        await ShouldReadAsync("Pine in Conifers", loads: 1);

        await ShouldReadAsync(null, loads: 1, id: 2);
        _db.Add(new Product { Name = "Fern", Category = new() { Name = "Plants" } });
        await SaveAsync(isAsync);
        await ShouldReadAsync("Fern in Plants", loads: 1, id: 2);
        await ShouldReadAsync("Pine in Conifers", loads: 0);

        _db.Remove(_pine);
        await SaveAsync(isAsync);
        await ShouldReadAsync(null, loads: 1);
    }

    [Fact]
    public async Task Moving_a_product_to_a_new_category_invalidates_both_categories()
    {
        Catalog catalog = _apps.Service<Catalog>(1);
        (await catalog.CountProductsAsync(1), await catalog.CountProductsAsync(2)).ShouldBe((1, 0));

        _pine.Category = new Category { Name = "Timber" };
        await _db.SaveChangesAsync();

        (await catalog.CountProductsAsync(1), await catalog.CountProductsAsync(2)).ShouldBe((0, 1));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_transaction_invalidates_the_entries_of_all_its_saves_on_commit(bool isAsync)
    {
        await using IDbContextTransaction transaction = await _db.Database.BeginTransactionAsync();
        _pine.Name = "Fir";
        await SaveAsync(isAsync);
        _db.Add(new Product { Name = "Oak", CategoryId = 1 });
        await SaveAsync(isAsync);
        await ShouldReadAsync("Pine in Trees", loads: 0);
        await ShouldReadAsync(null, loads: 1, id: 2);

        await RunAsync(isAsync, transaction.Commit, transaction.CommitAsync);

        await ShouldReadAsync("Fir in Trees", loads: 1);
        await ShouldReadAsync("Oak in Trees", loads: 1, id: 2);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_rollback_invalidates_nothing_even_at_the_next_commit(bool isAsync)
    {
        await using IDbContextTransaction transaction = await _db.Database.BeginTransactionAsync();
        _pine.Name = "Fir";
        await SaveAsync(isAsync);

        await RunAsync(isAsync, transaction.Rollback, transaction.RollbackAsync);
        await using IDbContextTransaction next = await _db.Database.BeginTransactionAsync();
        await next.CommitAsync();

        await ShouldReadAsync("Pine in Trees", loads: 0);
    }

    [Fact]
    public async Task A_failed_save_invalidates_nothing_until_its_retry_succeeds()
    {
        _pine.Name = "Fir";
        Product orphan = _db.Add(new Product { CategoryId = 99 }).Entity;
        await Should.ThrowAsync<DbUpdateException>(() => _db.SaveChangesAsync());
        await ShouldReadAsync("Pine in Trees", loads: 0);

        _db.Remove(orphan);
        await _db.SaveChangesAsync();

        await ShouldReadAsync("Fir in Trees", loads: 1);
    }

    // SQLite does not enlist in ambient transactions, so this test shows only when the tags are removed.
    [Fact]
    public async Task A_TransactionScope_invalidates_entries_when_it_ends()
    {
        using (var scope = new TransactionScope(TransactionScopeAsyncFlowOption.Enabled))
        {
            _pine.Name = "Fir";
            await _db.SaveChangesAsync();
            await ShouldReadAsync("Pine in Trees", loads: 0);
            scope.Complete();
        }

        await ShouldReadAsync("Fir in Trees", loads: 1);
    }

    [Fact]
    public async Task A_query_result_is_not_cached_if_a_commit_happens_during_the_query()
    {
        await _apps.Service<PinyonHybridCache>(0).RemoveAsync("product:1");
        _pine.Category.Name = "Conifers";
        _queries.AfterNext = () => _db.SaveChangesAsync();

        (await _apps.Service<Catalog>(1).GetProductAsync(1))!.CategoryName.ShouldBe("Trees");

        await ShouldReadAsync("Pine in Conifers", loads: 1);
    }

    [Fact]
    public async Task A_save_succeeds_and_logs_the_tags_when_the_cache_refuses_writes()
    {
        using var log = new LogLines();
        await using var alone = new Instances(1) { Time = TimeProvider.System };
        await alone.StartAsync(pinyon =>
        {
            Register(pinyon);
            pinyon.Configure(node =>
            {
                node.Members.Add(new Member("absent", "127.0.0.1:1"));
                node.MinMembers = 2;
                node.MigratesSlots = true;
            });
            pinyon.Services.AddLogging(logging => logging.AddProvider(log).SetMinimumLevel(LogLevel.Error));
        });
        await using ShopContext db = CreateContext(alone[0].Services);
        db.Add(new Category());

        (await db.SaveChangesAsync()).ShouldBe(1);

        log.ShouldContain(line => line.Contains("category:2 may be stale"));
    }

    private static ShopContext CreateContext(IServiceProvider services) =>
        services.GetRequiredService<IDbContextFactory<ShopContext>>().CreateDbContext();

    private static Task RunAsync(bool isAsync, Action blocking, Func<CancellationToken, Task> asynchronous) =>
        isAsync ? asynchronous(CancellationToken.None) : Task.Run(blocking);

    private Task SaveAsync(bool isAsync) => RunAsync(isAsync, () => _db.SaveChanges(), _db.SaveChangesAsync);

    private void Register(PinyonBuilder pinyon)
    {
        pinyon.AddHybridCache(options => options.OnEvent = happened =>
            Interlocked.Add(ref _loads, happened.Kind is HybridCacheEventKind.Load ? 1 : 0));
        pinyon.Services.AddSingleton<Catalog>().AddSingleton<CacheInvalidator>();
        pinyon.Services.AddDbContextFactory<ShopContext>((services, options) => options
            .UseSqlite($"Data Source={Path.Combine(_folder.FullName, "shop.db")};Pooling=false")
            .ConfigureWarnings(warnings => warnings.Ignore(RelationalEventId.AmbientTransactionWarning))
            .AddInterceptors(services.GetRequiredService<CacheInvalidator>(), _queries));
    }

    // Reads a product several times on both instances, so that it reaches their L1 caches.
    private async Task ShouldReadAsync(string? expected, int loads, int id = 1)
    {
        int before = _loads;
        for (int i = 1; i <= 8; i++)
        {
            ProductView? view = await _apps.Service<Catalog>(i).GetProductAsync(id);
            (view is null ? null : $"{view.Name} in {view.CategoryName}").ShouldBe(expected);
        }

        (_loads - before).ShouldBe(loads);
    }

    private sealed class QueryObserver : DbCommandInterceptor
    {
        public Func<Task>? AfterNext { get; set; }

        public override async ValueTask<InterceptionResult> DataReaderClosingAsync(
            DbCommand command, DataReaderClosingEventData eventData, InterceptionResult result)
        {
            if (AfterNext is not { } action) return result;
            AfterNext = null;
            await action();
            return result;
        }
    }
}
