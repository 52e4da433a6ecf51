using Microsoft.Extensions.Caching.Hybrid;
using Pinyon;
using StackExchange.Redis;
using ZiggyCreatures.Caching.Fusion;
using ZiggyCreatures.Caching.Fusion.Locking.Distributed.Redis;

namespace Shop;

/// <summary>Registers a <see cref="HybridCache"/> for the pages and a distributed cache for the sessions.</summary>
/// <remarks>
/// All caches have the same L1 size and expiration. Fail-safe and factory timeouts are off, because the shop prefers
/// waiting to showing an old price.
/// </remarks>
internal static class CacheSetup
{
    private const int LocalBytes = 16 << 20;

    /// <summary>The default of both Pinyon and Microsoft's HybridCache.</summary>
    private static readonly TimeSpan Expiration = TimeSpan.FromMinutes(5);

    /// <summary>Registers the cache that the setting <c>Cache</c> names, and the matching catalog.</summary>
    public static void AddConfiguredCache(this WebApplicationBuilder builder)
    {
        switch (builder.Configuration["Cache"])
        {
            case "PinyonAutomatic":
                AddPinyonWithAutomaticTags(builder);
                builder.Services.AddSingleton<Catalog>();
                return;
            case "Pinyon": // Embedded, or a client if the configuration has Pinyon:Servers.
                AddPinyon(builder);
                break;
            case "Microsoft":
                // Nothing invalidates the L1 of other instances, so the usual advice is a short L1 expiration.
                AddRedisAndMemoryCache(builder);
                builder.Services.AddHybridCache(options => options.DefaultEntryOptions =
                    new() { Expiration = Expiration, LocalCacheExpiration = TimeSpan.FromSeconds(10) });
                break;
            case "FusionCache":
                AddFusionCache(builder);
                break;
            case "None":
                builder.Services.AddDistributedMemoryCache().AddHybridCache(options => options.DefaultEntryOptions =
                    new() { Flags = HybridCacheEntryFlags.DisableLocalCache });
                break;
            default:
                throw new InvalidOperationException(
                    "Set Cache to Pinyon, PinyonAutomatic, Microsoft, FusionCache or None.");
        }

        builder.Services.AddSingleton<Catalog, TaggedCatalog>();
    }

    // In production, the instances find each other through the database.
    private static PinyonBuilder AddPinyon(WebApplicationBuilder builder) => builder.AddPinyon()
        .AddHybridCache(options => options.MaxLocalBytes = LocalBytes)
        .AddDistributedCache()
        .UseDatabaseDiscovery<ShopDatabase>()
        .AddHealthCheck();

    private static void AddPinyonWithAutomaticTags(WebApplicationBuilder builder)
    {
        PinyonBuilder pinyon = AddPinyon(builder).AddEntityFrameworkCore<ShopDatabase>();
        if (builder.Configuration.GetConnectionString("PostgreSql") is not null)
        {
            // Follows the changes of other programs. The database needs wal_level=logical, and:
            // CREATE PUBLICATION pinyon FOR TABLE "Products", "DataProtectionKeys"
            pinyon.AddPostgreSqlListener<ShopDatabase>();
        }
    }

    // The shared connection, circuit breaker, timeouts, background writes and jitter are those that FusionCache's
    // "Step by Step" guide recommends. A binary serializer spares it the cost of escaping HTML as JSON.
    private static void AddFusionCache(WebApplicationBuilder builder)
    {
        Func<Task<IConnectionMultiplexer>> connect = AddRedisAndMemoryCache(builder);
        builder.Services.AddFusionCache()
            .WithOptions(options =>
            {
                options.DistributedCacheCircuitBreakerDuration = TimeSpan.FromSeconds(2);
                options.TagsDefaultEntryOptions.DistributedCacheHardTimeout = TimeSpan.FromSeconds(2);
            })
            .WithDefaultEntryOptions(new FusionCacheEntryOptions
            {
                Duration = Expiration,
                Size = SampleData.MeanPageBytes, // The HybridCache interface cannot pass an entry's own size.
                DistributedCacheHardTimeout = TimeSpan.FromSeconds(2),
                AllowBackgroundDistributedCacheOperations = true,
                JitterMaxDuration = TimeSpan.FromSeconds(2),
            })
            .WithCysharpMemoryPackSerializer()
            .WithRegisteredMemoryCache()
            .WithRegisteredDistributedCache()
            .WithStackExchangeRedisBackplane(options => options.ConnectionMultiplexerFactory = connect)
            .WithDistributedLocker(new RedisDistributedLocker(
                new RedisDistributedLockerOptions { ConnectionMultiplexerFactory = connect }))
            .AsHybridCache();
    }

    /// <summary>Registers L1 and L2, and returns a function that gives the instance's one Redis connection.</summary>
    private static Func<Task<IConnectionMultiplexer>> AddRedisAndMemoryCache(WebApplicationBuilder builder)
    {
        IConnectionMultiplexer redis = ConnectionMultiplexer.Connect(
            builder.Configuration.GetConnectionString("Redis")!, options => options.AbortOnConnectFail = false);
        Func<Task<IConnectionMultiplexer>> connect = () => Task.FromResult(redis);
        builder.Services.AddMemoryCache(options => options.SizeLimit = LocalBytes);
        builder.Services.AddStackExchangeRedisCache(options => options.ConnectionMultiplexerFactory = connect);
        return connect;
    }
}
