using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Logging;
using Pinyon.Testing;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests pages of the output cache that inherit the dependencies of their queries and entries.</summary>
public sealed class OutputCacheTests : IAsyncLifetime
{
    private readonly HttpClient _client = new(new SocketsHttpHandler { UseProxy = false });
    private readonly FakeTimeProvider _clock = new(TimeProvider.System.GetUtcNow());
    private Shop _shop = null!;
    private int _renderings;

    private PinyonHybridCache Cache => _shop.Get<PinyonHybridCache>();

    public async ValueTask InitializeAsync() => _shop = await Shop.StartAsync(instances: 0);

    public ValueTask DisposeAsync()
    {
        _client.Dispose();
        return _shop.DisposeAsync();
    }

    [Theory]
    [InlineData("query")]
    [InlineData("query without HybridCache")]
    [InlineData("new entry")]
    [InlineData("L1 hit")]
    public async Task A_page_is_removed_by_a_commit_to_its_own_rows_only(string source)
    {
        await StartAsync(
            db => source is not ("new entry" or "L1 hit") ? QueryPriceAsync(db) : _shop.ReadPriceAsync(1),
            hasHybridCache: source is not "query without HybridCache");
        if (source is "L1 hit") await _shop.ReadPriceAsync(1);
        (await GetAsync()).ShouldBe(0);

        await SetPriceAsync(2, 8);
        (await GetAsync(), _renderings).ShouldBe((0, 1));
        await SetPriceAsync(1, 7);

        (await GetAsync(), await GetAsync(), _renderings).ShouldBe((7, 7, 2));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_page_shows_a_foreign_change_within_15_seconds_of_its_first_query(bool readsEntry)
    {
        await StartAsync(db => readsEntry ? _shop.ReadPriceAsync(1) : QueryPriceAsync(db));
        _ = readsEntry ? await _shop.ReadPriceAsync(1) : await GetAsync();
        await using ShopContext other = _shop.OpenUnobserved();
        await other.Products.ExecuteUpdateAsync(set => set.SetProperty(product => product.Cents, 7));
        _clock.Advance(TimeSpan.FromSeconds(14));
        (await GetAsync(), await GetAsync(), _renderings).ShouldBe((0, 0, 1));

        _clock.Advance(TimeSpan.FromSeconds(1));

        (await GetAsync(), await GetAsync(), _renderings).ShouldBe((7, 7, 2));
    }

    [Fact]
    public async Task A_commit_during_rendering_wins()
    {
        await StartAsync(async db =>
        {
            int cents = await QueryPriceAsync(db);
            if (cents == 0) await SetPriceAsync(1, 7);
            return cents;
        });

        (await GetAsync(), await GetAsync()).ShouldBe((0, 7));
    }

    [Fact]
    public async Task A_page_that_has_read_uncommitted_data_is_not_cached_and_the_dashboard_says_why()
    {
        await StartAsync(async db =>
        {
            await db.Database.BeginTransactionAsync();
            return await QueryPriceAsync(db);
        });

        (await GetAsync(), await GetAsync(), _renderings).ShouldBe((0, 0, 2));
        _shop.GetNotices().ShouldBe(["transaction"]);
        (await _client.GetStringAsync("/ui/api/state")).ShouldContain("open transaction");
    }

    [Fact]
    public async Task A_page_expires_with_its_entry()
    {
        var brief = new PinyonEntryOptions { Expiration = TimeSpan.FromSeconds(1) };
        await StartAsync(async _ => await Cache.GetOrCreateAsync("count", _ => new ValueTask<int>(_renderings), brief));
        (await GetAsync(), await GetAsync()).ShouldBe((1, 1));

        _clock.Advance(TimeSpan.FromSeconds(1));

        (await GetAsync()).ShouldBe(2);
    }

    [Theory]
    [InlineData("tag")]
    [InlineData("*")]
    [InlineData("clear")]
    public async Task A_page_is_removed_with_the_entries_that_the_application_removes(string removal)
    {
        await StartAsync(async _ =>
            await Cache.GetOrCreateAsync("count", _ => new ValueTask<int>(_renderings), tags: ["tag"]));
        (await GetAsync(), await GetAsync()).ShouldBe((1, 1));

        await (removal is "clear" ? Cache.ClearAsync() : Cache.RemoveByTagAsync(removal));

        (await GetAsync()).ShouldBe(2);
    }

    [Fact]
    public async Task A_policy_can_opt_out()
    {
        await StartAsync(QueryPriceAsync, policy => policy.IgnoreDependencies());
        (await GetAsync()).ShouldBe(0);

        await SetPriceAsync(1, 7);

        (await GetAsync()).ShouldBe(0);
    }

    [Fact]
    public Task The_replay_of_a_failed_removal_also_removes_the_pages_that_were_rendered_meanwhile() => Task.Run(() =>
        VirtualCluster.Run(1, pinyon => _shop.Register(pinyon.AddOutputCache()), async cluster =>
        {
            var pages = cluster.Nodes[0].Get<IOutputCacheStore>();
            VirtualNode client = await cluster.AddClientAsync();
            cluster.Partition(client);
            var cache = client.Get<PinyonHybridCache>();
            await Assert.ThrowsAsync<CacheException>(() => cache.RemoveByTagAsync("tag").AsTask());

            // Stands for a page that is rendered from an old entry after the pages' own removal has been replayed.
            await pages.SetAsync("page", [1], ["pinyon:hybrid"], TimeSpan.FromHours(1), default);
            await cluster.HealAsync();
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(30));

            (await pages.GetAsync("page", default)).ShouldBeNull();
        }));

    [Fact]
    public async Task The_replay_of_a_removal_of_loaded_values_removes_the_pages_that_have_read_their_group()
    {
        await StartAsync(
            async _ => (await _shop.Get<ITypedGroup<int, int?>>().GetAsync(1))!.Value,
            register: pinyon => pinyon.AddGroup("prices", async (int _, ShopContext db, CancellationToken _) =>
                (int?)await QueryPriceAsync(db)));
        await SetPriceAsync(1, 7);
        await _shop.Get<ITypedGroup<int, int?>>().GetAsync(1);
        (await GetAsync(), await GetAsync(), _renderings).ShouldBe((7, 7, 1));
        CacheGroup[] groups = [.. ((string[])["prices", "hybrid", "output"]).Select(_shop.Get<PinyonNode>().GetGroup)];

        groups[0].Api.Removals.RemoveTagLater("failed");
        foreach (CacheGroup group in groups) await Wait.UntilAsync(() => !group.Api.Removals.HasPending);

        (await GetAsync(), await GetAsync(), _renderings).ShouldBe((7, 7, 2));
    }

    private static async Task<int> QueryPriceAsync(ShopContext db) => (await db.Products.FindAsync(1))!.Cents;

    private async Task<int> GetAsync() => int.Parse(await _client.GetStringAsync("/page"));

    private async Task SetPriceAsync(int id, int cents)
    {
        await using ShopContext db = _shop.Open();
        await db.Products.Where(p => p.Id == id).ExecuteUpdateAsync(set => set.SetProperty(p => p.Cents, cents));
    }

    private async Task StartAsync(
        Func<ShopContext, Task<int>> render,
        Action<OutputCachePolicyBuilder>? configure = null,
        bool hasHybridCache = true,
        Action<PinyonBuilder>? register = null)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(["--environment=Development"]);
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders();
        builder.Services.AddSingleton<TimeProvider>(_clock);
        builder.Services.AddDbContextFactory<ShopContext>(_shop.UseDatabase);
        PinyonBuilder pinyon = builder.AddPinyon(options => options.ClusterName = $"pages-{Guid.NewGuid():N}")
            .AddOutputCache().AddEntityFrameworkCore<ShopContext>();
        if (hasHybridCache) pinyon.AddHybridCache();
        register?.Invoke(pinyon);

        WebApplication app = builder.Build();
        _shop.Instances.Add(app);
        app.UseOutputCache();
        app.MapPinyonDashboard();
        app.MapGet("/page", (ShopContext db) =>
        {
            _renderings++;
            return render(db);
        }).CacheOutput(policy => (configure ?? (_ => { }))(policy.Expire(TimeSpan.FromHours(1))));
        await app.StartAsync();
        _client.BaseAddress = new Uri(app.Urls.Single());
    }
}
