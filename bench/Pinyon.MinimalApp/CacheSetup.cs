using StackExchange.Redis;
using ZiggyCreatures.Caching.Fusion;

namespace Pinyon.MinimalApp;

/// <summary>Registers the configured cache. Each has its own method, so that only its assemblies are loaded.</summary>
internal sealed class CacheSetup(IServiceCollection services, IConfiguration settings)
{
    /// <summary>The default of both Pinyon and Microsoft's HybridCache.</summary>
    private static readonly TimeSpan Expiration = TimeSpan.FromMinutes(5);

    private bool HasFailSafe => settings["FailSafe"] is not null;

    public void Register()
    {
        Action register = settings["Cache"] switch
        {
            "Microsoft" => AddMicrosoft,
            "FusionCache" => AddFusionCache,
            _ => AddPinyon,
        };
        register();
    }

    private void AddPinyon()
    {
        PinyonBuilder pinyon = services.AddPinyon()
            .AddHybridCache(options => options.DefaultEntryOptions = new() { IsFailSafeEnabled = HasFailSafe });
        if (settings["Sessions"] is not null) pinyon.AddDistributedCache();
    }

    private void AddMicrosoft()
    {
        TimeSpan local = settings["L1Seconds"] is { } seconds ? TimeSpan.FromSeconds(int.Parse(seconds)) : Expiration;
        services.AddStackExchangeRedisCache(options => options.Configuration = settings["Redis"]);
        services.AddHybridCache(options =>
            options.DefaultEntryOptions = new() { Expiration = Expiration, LocalCacheExpiration = local });
    }

    // The shared connection, circuit breaker, timeouts and background writes follow FusionCache's "Step by Step" guide.
    private void AddFusionCache()
    {
        var redis = Task.FromResult<IConnectionMultiplexer>(
            ConnectionMultiplexer.Connect(settings["Redis"]!, options => options.AbortOnConnectFail = false));
        services.AddStackExchangeRedisCache(options => options.ConnectionMultiplexerFactory = () => redis);
        services.AddFusionCache()
            .WithOptions(options =>
            {
                options.DistributedCacheCircuitBreakerDuration = TimeSpan.FromSeconds(2);
                options.TagsDefaultEntryOptions.DistributedCacheHardTimeout = TimeSpan.FromSeconds(2);
            })
            .WithDefaultEntryOptions(new FusionCacheEntryOptions
            {
                Duration = Expiration,
                IsFailSafeEnabled = HasFailSafe,
                DistributedCacheSoftTimeout = TimeSpan.FromSeconds(1),
                DistributedCacheHardTimeout = TimeSpan.FromSeconds(2),
                AllowBackgroundDistributedCacheOperations = true,
            })
            .WithSystemTextJsonSerializer()
            .WithRegisteredDistributedCache()
            .WithStackExchangeRedisBackplane(options => options.ConnectionMultiplexerFactory = () => redis)
            .AsHybridCache();
    }
}
