using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.Caching.StackExchangeRedis;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Benchmarks;

var services = new ServiceCollection();
switch (args)
{
    case ["kestrel", var port, var tlsPort, var certificateFile, var keyFile]:
        await BareKestrel.RunAsync(int.Parse(port), int.Parse(tlsPort), certificateFile, keyFile);
        return 0;
    case ["pinyon", var name, .. var members]:
        await PinyonWorkloads.ServeAsync(name, members);
        return 0;
    case ["embedded", .. var settings]:
        await EmbeddedApplication.RunAsync(settings);
        return 0;
#if !BASELINE
    case ["groups", var name, .. var members]:
        await GroupWorkloads.ServeAsync(name, members);
        return 0;
    case ["remote-gets", var name, .. var members]:
        await RemoteGetWorkloads.ServeAsync(name, members);
        return 0;
    case ["typed"]:
        await new TypedWorkloads(services: null).ServeAsync();
        return 0;
    case ["typed", var name, var first, var second, .. var settings]:
        await TypedWorkloads.ServeAsync(name, [first, second], settings);
        return 0;
    case ["memorycache"]:
        await Worker.ServeAsync(workload => Task.FromResult(GroupWorkloads.CreateForMemoryCache(workload)));
        return 0;
    case ["bitfaster"]:
        await Worker.ServeAsync(workload => Task.FromResult(GroupWorkloads.CreateForBitFaster(workload)));
        return 0;
    case ["efcore", var tracksDependencies, .. var postgres]:
        await EntityFrameworkWorkloads.ServeAsync(bool.Parse(tracksDependencies), postgres.SingleOrDefault());
        return 0;
    case ["blog", var postgres, var requests]:
        await Pinyon.Benchmarks.Blog.BlogWorkload.RunAsync(postgres, int.Parse(requests));
        return 0;
    case ["application", .. var settings]:
        await Pinyon.Benchmarks.Application.ApplicationInstance.ServeAsync(settings);
        return 0;
    case ["loaders", var postgres]:
        await Pinyon.Benchmarks.Loaders.LoaderInstance.ServeRivalsAsync(postgres);
        return 0;
    case ["loaders", var name, var first, var second, var postgres]:
        await Pinyon.Benchmarks.Loaders.LoaderInstance.ServePinyonAsync(name, [first, second], postgres);
        return 0;
#endif
    case ["redis", var address]:
        var redis = new RedisCache(new RedisCacheOptions { Configuration = address });
        await Worker.ServeAsync(workload => DistributedCacheWorkloads.CreateAsync(workload, redis, Keys.All));
        return 0;
    case ["client", .. var settings]:
        services.AddSingleton(await ClientWorkloads.StartAsync(settings));
        await ServeHybridCacheAsync();
        return 0;
    case ["holder", var count, .. var settings]:
        await ClientWorkloads.HoldCopiesAsync(int.Parse(count), settings);
        return 0;
    case ["clients", var count, .. var settings]:
        await ClientWorkloads.ServeManyAsync(int.Parse(count), settings);
        return 0;
    case ["microsoft", var address]:
        services.AddStackExchangeRedisCache(options => options.Configuration = address).AddHybridCache();
        await ServeHybridCacheAsync();
        return 0;
    case ["store"]:
        await Worker.ServeAsync(workload => Task.FromResult(StoreWorkloads.Create(workload)));
        return 0;
    default:
        await Console.Error.WriteLineAsync("This program is a worker of bench/run.sh. See bench/README.md.");
        return 2;
}

Task ServeHybridCacheAsync()
{
    var cache = services.BuildServiceProvider().GetRequiredService<HybridCache>();
    return Worker.ServeAsync(workload => HybridCacheWorkloads.CreateAsync(workload, cache));
}
