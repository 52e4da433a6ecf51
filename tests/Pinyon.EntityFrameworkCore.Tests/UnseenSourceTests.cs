using Dapper;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Logging;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests the lives of entries and pages whose source Pinyon has not seen.</summary>
public sealed class UnseenSourceTests : IAsyncLifetime
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private readonly HttpClient _client = new(new SocketsHttpHandler { UseProxy = false });
    private readonly FakeTimeProvider _clock = new(TimeProvider.System.GetUtcNow());
    private Shop _shop = null!;
    private string _connectionString = "";
    private int _loads;

    private PinyonHybridCache Cache => _shop.Get<PinyonHybridCache>();

    private int LogLines => _shop.Log.Count(line => line.Contains("neither a query nor an HTTP request"));

    public async ValueTask InitializeAsync() => _shop = await Shop.StartAsync(instances: 0);

    public ValueTask DisposeAsync()
    {
        _client.Dispose();
        return _shop.DisposeAsync();
    }

    public static MatrixTheoryData<string, string> Sources => new(
        ["entry", "standard context", "batch", "nested", "local-only", "page"],
        ["batch loader", "earlier row", "own connection"]);

    [Theory]
    [MemberData(nameof(Sources))]
    public async Task A_result_of_an_unseen_query_shows_a_commit_within_the_bound(string route, string source)
    {
        int earlier = 0;
        await StartAsync(LoadAsync);
        await ReadAsync();
        await using (ShopContext db = _shop.Open())
        {
            await db.Products.ExecuteUpdateAsync(set => set.SetProperty(product => product.Cents, 7));
        }

        _clock.Advance(TimeSpan.FromSeconds(14));
        (await ReadAsync(), _loads).ShouldBe((0, 1));

        _clock.Advance(TimeSpan.FromSeconds(1));

        (await ReadAsync(), await ReadAsync(), _loads, LogLines).ShouldBe((7, 7, 2, 1));

        async Task<int> ReadAsync()
        {
            earlier = QueryPrice();
            return route switch
            {
                "page" => await GetPageAsync(),
                "batch" => await GetBatchAsync(LoadAsync),
                "standard context" => await GetWithStandardContextAsync(_ => LoadAsync()),
                "nested" => await Cache.GetOrCreateAsync("outer", _ => GetAsync(LoadAsync), tags: ["own"]),
                _ => await GetAsync(LoadAsync, new() { IsLocalOnly = route is "local-only" }),
            };
        }

        async Task<int> LoadAsync()
        {
            _loads++;
            if (source is "earlier row") return earlier;
            if (source is "batch loader") return await QueryInWorkerAsync();

            await using var connection = new SqliteConnection(_connectionString);
            return await connection.QuerySingleAsync<int>("SELECT Cents FROM Products WHERE Id = 1");
        }
    }

    [Theory]
    [InlineData("expiration of the call")]
    [InlineData("expiration of the prefix")]
    [InlineData("expiration of the factory")]
    [InlineData("expiration of the standard context")]
    [InlineData("tag of the call")]
    [InlineData("tag of the factory")]
    [InlineData("IgnoreDependencies")]
    [InlineData("HTTP")]
    [InlineData("HTTP in a batch")]
    [InlineData("SetAsync")]
    [InlineData("no bound")]
    [InlineData("no tracking")]
    public async Task An_entry_keeps_its_expiration_if_its_life_is_known(string reason)
    {
        await StartAsync(LoadAsync, configure: pinyon => pinyon
            .AddEntityFrameworkCore<ShopContext>(options =>
            {
                if (reason is "no bound") options.MaxStaleness = Timeout.InfiniteTimeSpan;
            })
            .AddHybridCache(options =>
            {
                options.EntryOptionsByPrefix["k"] =
                    new() { Expiration = reason.EndsWith("prefix", StringComparison.Ordinal) ? Hour : null };
                options.TrackDependencies = reason is not "no tracking";
            }));
        if (reason is "SetAsync") await Cache.SetAsync("key", ++_loads);
        await ReadAsync();

        _clock.Advance(TimeSpan.FromMinutes(30));

        await ReadAsync();
        (_loads, LogLines).ShouldBe((1, 0));

        async Task<int> ReadAsync() => reason switch
        {
            "HTTP in a batch" => await GetBatchAsync(LoadAsync),
            "expiration of the standard context" => await GetWithStandardContextAsync(entry =>
            {
                entry.Expiration = 2 * Hour;
                return LoadAsync();
            }),
            _ => await Cache.GetOrCreateAsync(
                "key",
                async (entry, _) =>
                {
                    if (reason is "expiration of the factory") entry.Expiration = Hour;
                    if (reason is "tag of the factory") entry.Tags = ["own"];
                    entry.IgnoreDependencies = reason is "IgnoreDependencies";
                    return await LoadAsync();
                },
                new PinyonEntryOptions { Expiration = reason is "expiration of the call" ? Hour : null },
                tags: reason is "tag of the call" ? ["own"] : []),
        };

        async Task<int> LoadAsync()
        {
            // Noticing a request must not begin a trace.
            bool sendsRequest = reason.StartsWith("HTTP", StringComparison.Ordinal);
            if (sendsRequest) (await _client.GetStringAsync("/trace")).ShouldBeEmpty();
            return ++_loads;
        }
    }

    [Theory]
    [InlineData("expiration")]
    [InlineData("tag")]
    [InlineData("tag after rendering")]
    [InlineData("IgnoreDependencies")]
    [InlineData("HTTP")]
    public async Task A_page_keeps_its_expiration_if_its_life_is_known(string reason)
    {
        await StartAsync(RenderAsync, policy => _ = reason switch
        {
            "expiration" => policy.Expire(Hour),
            "tag" => policy.Tag("own"),
            "tag after rendering" => policy.AddPolicy<LateTagPolicy>(),
            "IgnoreDependencies" => policy.IgnoreDependencies(),
            _ => policy,
        });
        await GetPageAsync();

        _clock.Advance(TimeSpan.FromSeconds(50));

        (await GetPageAsync(), LogLines).ShouldBe((1, 0));

        async Task<int> RenderAsync()
        {
            if (reason is "HTTP") await _client.GetStringAsync("/trace");
            return ++_loads;
        }
    }

    private int QueryPrice()
    {
        using ShopContext db = _shop.Open();
        return db.Products.Find(1)!.Cents;
    }

    // A batch loader's worker was started before the factory, and so runs in another execution context.
    private Task<int> QueryInWorkerAsync()
    {
        using (ExecutionContext.SuppressFlow()) return Task.Run(QueryPrice);
    }

    private ValueTask<int> GetAsync(Func<Task<int>> load, PinyonEntryOptions? options = null) =>
        Cache.GetOrCreateAsync("key", async _ => await load(), options);

    private ValueTask<int> GetWithStandardContextAsync(Func<HybridCacheEntryContext, Task<int>> load) =>
        ((HybridCache)Cache).GetOrCreateAsync("key", 0, async (_, entry, _) => await load(entry));

    private async Task<int> GetBatchAsync(Func<Task<int>> load)
    {
        PinyonBatchFactory<int> factory = async (_, _, _) => new Dictionary<string, int> { ["key"] = await load() };
        return (await Cache.GetOrCreateAsync(["key"], factory))["key"];
    }

    private async Task<int> GetPageAsync() => int.Parse(await _client.GetStringAsync("/page"));

    private async Task StartAsync(
        Func<Task<int>> render,
        Action<OutputCachePolicyBuilder>? policy = null,
        Action<PinyonBuilder>? configure = null)
    {
        WebApplicationBuilder builder = WebApplication.CreateSlimBuilder(["--environment=Development"]);
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders().AddProvider(Shop.CreateLogProvider(_shop.Log, "app"));
        builder.Logging.AddFilter("Microsoft", LogLevel.None);
        builder.Services.AddSingleton<TimeProvider>(_clock);
        builder.Services.AddDbContextFactory<ShopContext>(_shop.UseDatabase);
        PinyonBuilder pinyon = builder.AddPinyon(options => options.ClusterName = $"unseen-{Guid.NewGuid():N}")
            .AddHybridCache(options => options.DefaultEntryOptions = new() { Expiration = Hour })
            .AddOutputCache()
            .AddEntityFrameworkCore<ShopContext>();
        configure?.Invoke(pinyon);

        WebApplication app = builder.Build();
        _shop.Instances.Add(app);
        app.UseOutputCache();
        app.MapGet("/page", () => render()).CacheOutput(policy ?? (_ => { }));
        app.MapGet("/trace", (HttpRequest request) => request.Headers.TraceParent.ToString());
        await app.StartAsync();
        _client.BaseAddress = new Uri(app.Urls.Single());
        await using ShopContext db = _shop.OpenUnobserved();
        _connectionString = db.Database.GetConnectionString()!;
    }

    private sealed class LateTagPolicy : IOutputCachePolicy
    {
        public ValueTask CacheRequestAsync(OutputCacheContext context, CancellationToken cancellation) => default;

        public ValueTask ServeFromCacheAsync(OutputCacheContext context, CancellationToken cancellation) => default;

        public ValueTask ServeResponseAsync(OutputCacheContext context, CancellationToken cancellation)
        {
            context.Tags.Add("own");
            return default;
        }
    }
}
