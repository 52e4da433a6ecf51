using Microsoft.Extensions.Caching.Hybrid;
using Pinyon;
using StackExchange.Redis;
using ZiggyCreatures.Caching.Fusion;

namespace Shop;

/// <summary>Registers a <see cref="HybridCache"/> for the pages and a distributed cache for the sessions.</summary>
/// <remarks>Every cache has its default settings, except that all entries have the same lifetime.</remarks>
internal static class CacheSetup
{
    private static readonly TimeSpan Lifetime = TimeSpan.FromHours(1);

    /// <summary>Registers the cache that the setting <c>Cache</c> names, and the matching catalog.</summary>
    public static void AddConfiguredCache(this WebApplicationBuilder builder)
    {
        IServiceCollection services = builder.Services;
        switch (builder.Configuration["Cache"])
        {
            case "Pinyon": // Embedded, or a client if the configuration has Pinyon:Servers.
                AddPinyon(builder);
                services.AddSingleton<Catalog, TaggedCatalog>();
                break;
            case "PinyonAutomatic":
                AddPinyon(builder).AddEntityFrameworkCore<ShopDatabase>();
                services.AddSingleton<Catalog>();
                break;
            case "PinyonListener":
                // Follows the changes of other programs. PostgreSQL needs wal_level=logical, and:
                // CREATE PUBLICATION pinyon FOR TABLE "Products", "DataProtectionKeys"
                AddPinyon(builder).AddEntityFrameworkCore<ShopDatabase>().AddPostgreSqlListener<ShopDatabase>();
                services.AddSingleton<Catalog>();
                break;
            case "Microsoft":
                AddRedis(builder);
                services.AddHybridCache(options => options.DefaultEntryOptions =
                    new() { Expiration = Lifetime, LocalCacheExpiration = Lifetime });
                services.AddSingleton<Catalog, TaggedCatalog>();
                break;
            case "FusionCache":
                AddFusionCache(builder);
                services.AddSingleton<Catalog, TaggedCatalog>();
                break;
            case "Floor":
                services.AddDistributedMemoryCache().AddSingleton<HybridCache, FloorCache>().AddSingleton<Catalog>();
                break;
            case "None":
                services.AddDistributedMemoryCache().AddHybridCache(options => options.DefaultEntryOptions =
                    new() { Flags = HybridCacheEntryFlags.DisableLocalCache });
                services.AddSingleton<Catalog>();
                break;
            default:
                throw new InvalidOperationException(
                    "Set Cache to Pinyon, PinyonAutomatic, PinyonListener, Microsoft, FusionCache, Floor or None.");
        }
    }

    // In production, the instances find each other through the database.
    private static PinyonBuilder AddPinyon(WebApplicationBuilder builder) => builder.AddPinyon()
        .AddHybridCache(options => options.DefaultEntryOptions =
            new() { Expiration = Lifetime, LocalCacheExpiration = Lifetime })
        .AddDistributedCache()
        .UseDatabaseDiscovery<ShopDatabase>()
        .AddHealthCheck();

    private static void AddFusionCache(WebApplicationBuilder builder)
    {
        Func<Task<IConnectionMultiplexer>> connect = AddRedis(builder);
        builder.Services.AddFusionCache()
            .WithDefaultEntryOptions(options => options.Duration = Lifetime)
            .WithSystemTextJsonSerializer()
            .WithRegisteredDistributedCache()
            .WithStackExchangeRedisBackplane(options => options.ConnectionMultiplexerFactory = connect)
            .AsHybridCache();
    }

    /// <summary>Registers Redis as L2, and returns a function that gives the instance's one connection.</summary>
    private static Func<Task<IConnectionMultiplexer>> AddRedis(WebApplicationBuilder builder)
    {
        IConnectionMultiplexer redis = ConnectionMultiplexer.Connect(
            builder.Configuration.GetConnectionString("Redis")!, options => options.AbortOnConnectFail = false);
        Func<Task<IConnectionMultiplexer>> connect = () => Task.FromResult(redis);
        builder.Services.AddStackExchangeRedisCache(options => options.ConnectionMultiplexerFactory = connect);
        return connect;
    }
}
