using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.OutputCaching;
using Microsoft.AspNetCore.Session;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace Pinyon.Benchmarks.Application;

/// <summary>The operations on which a web application spends its cache time, through the standard interfaces.</summary>
/// <param name="services">The services of the instance.</param>
/// <param name="sessionCache">The store of the sessions.</param>
/// <param name="nodeName">The name of the instance's Pinyon node, or null for another cache.</param>
internal sealed class ApplicationWorkloads(IServiceProvider services, IDistributedCache sessionCache, string? nodeName)
{
    // The driver states these sizes on the benchmark page.
    private const int ListLength = 100;
    private const int PageBytes = 38 << 10;
    private const int SessionBytes = 200;
    private const int KeyCount = 100;

    /// <summary>With fewer pages, each would be read often enough to count as a hot key.</summary>
    private const int OutputPageCount = 500;

    private const string Markup = "<li class=\"product\"><a href=\"/products/7\">Pinyon nuts, roasted</a></li>\n";

    private static readonly List<Order> Orders = [.. Enumerable.Range(1, ListLength).Select(Order.Create)];
    private static readonly string Page = string.Concat(Enumerable.Repeat(Markup, PageBytes / Markup.Length));
    private static readonly int[] Ids = [.. Enumerable.Range(1, KeyCount)];
    private static readonly SessionOptions SessionDefaults = new();

    private readonly HybridCache _cache = services.GetRequiredService<HybridCache>();
    private readonly PinyonNode? _node = services.GetService<PinyonNode>();
    private readonly DistributedSessionStore _sessions = new(sessionCache, NullLoggerFactory.Instance);

    private IDbContextFactory<ProductDatabase> Databases =>
        field ??= services.GetRequiredService<IDbContextFactory<ProductDatabase>>();

    public async Task<Workload> CreateAsync(string name) => name switch
    {
        "hit-object" => CreateHits(name, Order.Create(1)),
        "hit-list" => CreateHits(name, Orders),
        "set-list" => CreateSets(name, Orders),
        "set-page" => CreateSets(name, Page),
        "miss-list" => CreateMisses(name, Orders),
        "miss-page" => CreateMisses(name, Page),
        "output-hit" => await CreateOutputHitsAsync(name),
        "session-read" => await CreateSessionRequestsAsync(name, writes: false),
        "session-write" => await CreateSessionRequestsAsync(name, writes: true),
        "remove-tags" => Workload.Create(Ids, RemoveTagsAsync),
        "save" => await CreateSavesAsync(),
        _ => throw new ArgumentException($"Unknown workload '{name}'.", nameof(name)),
    };

    private IEnumerable<string> GetRemoteKeys(string prefix) => Enumerable.Range(0, int.MaxValue)
        .Select(number => $"{prefix}:{number}")
        .Where(key => _node is null || _node.GetOwner(key).Name != nodeName);

    private Workload CreateHits<T>(string name, T value) => Workload.Create(
        [GetRemoteKeys(name).First()],
        key => _cache.GetOrCreateAsync(key, value, static (state, _) => new ValueTask<T>(state)));

    private Workload CreateSets<T>(string name, T value) => Workload.Create(
        [.. GetRemoteKeys(name).Take(KeyCount)],
        async ValueTask<bool> (string key) =>
        {
            await _cache.SetAsync(key, value);
            return true;
        });

    // Each call has a new key. The keys are removed between the rounds, because the rivals have no memory limit.
    private Workload CreateMisses<T>(string name, T value)
    {
        IEnumerator<string> keys = GetRemoteKeys(name).GetEnumerator();
        List<string> used = [];
        var workload = Workload.Create([name], _ =>
        {
            keys.MoveNext();
            used.Add(keys.Current);
            return _cache.GetOrCreateAsync(keys.Current, value, static (state, _) => new ValueTask<T>(state));
        });
        workload.CleanUpAsync = async () =>
        {
            await ForEachAsync(used, key => _cache.RemoveAsync(key).AsTask());
            used.Clear();
        };
        return workload;
    }

    private async Task<Workload> CreateOutputHitsAsync(string name)
    {
        var store = services.GetRequiredService<IOutputCacheStore>();

        // Pinyon's store changes the keys, so a remote key is recognized by a read that does not complete at once.
        string[] keys =
        [
            .. Enumerable.Range(0, int.MaxValue)
                .Select(number => $"{name}:{number}")
                .Where(key => !store.GetAsync(key, default).AsTask().IsCompleted)
                .Take(OutputPageCount),
        ];
        byte[] page = Encoding.UTF8.GetBytes(Page);
        await ForEachAsync(keys, key => store.SetAsync(key, page, tags: null, TimeSpan.FromHours(1), default).AsTask());
        await ForEachAsync(keys, key => store.GetAsync(key, default).AsTask());

        // The middleware calls this method. Outside of it, Pinyon's store copies the page, as writing a response would.
        return Workload.Create(keys, key => store.GetAsync(key, default));
    }

    private async Task<Workload> CreateSessionRequestsAsync(string name, bool writes)
    {
        string[] keys = [.. GetRemoteKeys(name).Take(KeyCount)];
        await ForEachAsync(keys, key => UseSessionAsync(key, writes: true).AsTask());
        return Workload.Create(keys, key => UseSessionAsync(key, writes));
    }

    // Makes the calls of the session middleware for one request, and returns whether the session had its cart.
    private async ValueTask<bool> UseSessionAsync(string key, bool writes)
    {
        ISession session = _sessions.Create(
            key, SessionDefaults.IdleTimeout, SessionDefaults.IOTimeout, static () => true, isNewSessionKey: false);
        await session.LoadAsync();
        bool hasCart = session.TryGetValue("cart", out _);
        if (writes) session.Set("cart", new byte[SessionBytes]);
        await session.CommitAsync();
        return hasCart;
    }

    private async ValueTask<bool> RemoveTagsAsync(int id)
    {
        await _cache.RemoveByTagAsync([$"product:{id}", $"category:{id % 10}"]);
        return true;
    }

    // One cached query depends on the table throughout, but on a row that no save changes.
    private async Task<Workload> CreateSavesAsync()
    {
        await _cache.GetOrCreateAsync(GetRemoteKeys("query").First(), async token =>
        {
            await using ProductDatabase database = await Databases.CreateDbContextAsync(token);
            return await database.Products.AsNoTracking().SingleAsync(row => row.Id == KeyCount + 1, token);
        });
        return Workload.Create(Ids, SaveAsync);
    }

    // Pinyon invalidates within the save, and an application with another cache removes its tags by hand.
    private async ValueTask<bool> SaveAsync(int id)
    {
        await using ProductDatabase database = await Databases.CreateDbContextAsync();
        database.Update(new Product { Id = id, Text = Markup });
        await database.SaveChangesAsync();
        return _node is not null || await RemoveTagsAsync(id);
    }

    private static async Task ForEachAsync(IEnumerable<string> keys, Func<string, Task> action)
    {
        foreach (string[] batch in keys.Chunk(KeyCount)) await Task.WhenAll(batch.Select(action));
    }
}
