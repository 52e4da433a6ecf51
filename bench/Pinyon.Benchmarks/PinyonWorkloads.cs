using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Pinyon.Benchmarks;

/// <summary>The workloads of an application that embeds a Pinyon node.</summary>
internal sealed class PinyonWorkloads(IServiceProvider services, string nodeName)
{
    /// <summary>The group of <see cref="IDistributedCache"/>. It has no near cache, so gets reach the owner.</summary>
    private const string RemoteGroup = "distributed";

    /// <summary>A group with default options, for local gets.</summary>
    private const string LocalGroup = "local";

    private readonly PinyonNode _node = services.GetRequiredService<PinyonNode>();

    private IEnumerable<string> LocalKeys => Keys.All.Where(IsLocal);

    private IEnumerable<string> RemoteKeys => Keys.All.Where(key => !IsLocal(key));

    /// <summary>Starts a node, waits until it reaches all members, and serves the driver's requests.</summary>
    /// <param name="name">The name of this node.</param>
    /// <param name="members">All members, each as NAME=HOST:PORT.</param>
    public static async Task ServeAsync(string name, string[] members)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.AddPinyon(options =>
            {
                options.Name = name;
                options.MemoryBytes = 512 << 20;
            })
            .UseStatic(members)
            .AddHybridCache()
            .AddDistributedCache()
            .AddGroup(LocalGroup, group => group.ReplicaCount = 0)
            .AddGroup(RemoteGroup, group =>
            {
                group.EnableNearCache = false;
                group.ReplicaCount = 0;
            });
        using IHost host = builder.Build();
        await host.StartAsync();

        var workloads = new PinyonWorkloads(host.Services, name);
        await workloads.WaitForMembersAsync();
        await Worker.ServeAsync(workloads.CreateAsync);
    }

    private async Task WaitForMembersAsync()
    {
        foreach (string member in _node.Members.Select(member => member.Name))
        {
            while (!await _node.PingAsync(member))
            {
                await Task.Delay(TimeSpan.FromMilliseconds(100), TimeProvider.System);
            }
        }
    }

    private async Task<Workload> CreateAsync(string name) => name.Split('-')[0] switch
    {
        "hybrid" => HybridCacheWorkloads.Create(name, services.GetRequiredService<HybridCache>(), RemoteKeys),
        "distributed" => await DistributedCacheWorkloads.CreateAsync(
            name, services.GetRequiredService<IDistributedCache>(), RemoteKeys),
        "peer" => await CreateGetsAsync(RemoteGroup, RemoteKeys),
        "local" => await CreateGetsAsync(LocalGroup, LocalKeys),
        _ => throw new ArgumentException($"Unknown workload '{name}'.", nameof(name)),
    };

    private async Task<Workload> CreateGetsAsync(string groupName, IEnumerable<string> allKeys)
    {
        CacheGroup group = _node.GetGroup(groupName);
        string[] keys = [.. allKeys.Take(Keys.Count)];
        foreach (string key in keys)
        {
            await group.SetAsync(key, new CacheValue(new byte[Keys.ValueBytes]));
        }

        return Workload.Create(keys, key => group.GetAsync(key));
    }

    private bool IsLocal(string key) => _node.GetOwner(key).Name == nodeName;
}
