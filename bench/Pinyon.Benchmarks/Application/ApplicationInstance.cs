using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.StackExchangeRedis;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using ZiggyCreatures.Caching.Fusion;

namespace Pinyon.Benchmarks.Application;

/// <summary>One instance of an application whose caches have their default settings.</summary>
internal static class ApplicationInstance
{
    /// <summary>Starts the instance, and serves the driver's requests.</summary>
    /// <param name="settings">The cache and the addresses, each as KEY=VALUE.</param>
    public static async Task ServeAsync(string[] settings)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        IConfiguration configuration = builder.Configuration.AddCommandLine(settings).Build();
        IServiceCollection services = builder.Services;
        services.AddPooledDbContextFactory<ProductDatabase>(options => options.UseNpgsql(configuration["Postgres"]));
        switch (configuration["Cache"])
        {
            case "pinyon":
                builder.AddPinyon()
                    .UseStatic(configuration["Members"]!.Split(','))
                    .AddHybridCache()
                    .AddDistributedCache()
                    .AddOutputCache()
                    .AddEntityFrameworkCore<ProductDatabase>();
                break;
            case "microsoft":
                services.AddStackExchangeRedisCache(options => options.Configuration = configuration["Redis"]);
                services.AddStackExchangeRedisOutputCache(options => options.Configuration = configuration["Redis"]);
                services.AddHybridCache();
                break;
            default:
                services.AddStackExchangeRedisCache(options => options.Configuration = configuration["Redis"]);
                services.AddFusionCache()
                    .WithSystemTextJsonSerializer()
                    .WithRegisteredDistributedCache()
                    .WithStackExchangeRedisBackplane(options => options.Configuration = configuration["Redis"])
                    .AsHybridCache();
                break;
        }

        using IHost host = builder.Build();
        await host.StartAsync();

        // Every instance uses its cache once, and so connects to Redis and subscribes to the backplane.
        await host.Services.GetRequiredService<HybridCache>().RemoveAsync("unused");
        IDistributedCache sessions = configuration["SessionRedis"] is { } address
            ? new RedisCache(new RedisCacheOptions { Configuration = address })
            : host.Services.GetRequiredService<IDistributedCache>();
        var workloads = new ApplicationWorkloads(host.Services, sessions, configuration["Pinyon:Name"]);
        await Worker.ServeAsync(workloads.CreateAsync);
    }
}
