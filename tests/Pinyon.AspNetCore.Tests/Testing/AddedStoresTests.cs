using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Testing;

/// <summary>Deploys a version of an application that adds sessions, output caching and HybridCache.</summary>
public sealed class AddedStoresTests
{
    private static readonly string[] Keys = [.. Enumerable.Range(0, 30).Select(i => $"key-{i}")];

    [Fact]
    public void A_new_version_serves_every_key_beside_instances_that_lack_its_groups() =>
        VirtualCluster.Run(3, static _ => { }, async cluster =>
        {
            VirtualNode first = await cluster.AddAsync(AddStores);
            foreach (string key in Keys)
            {
                await first.Get<IDistributedCache>().SetStringAsync(key, "session");
                await first.Get<IOutputCacheStore>().SetAsync(key, [1], ["pages"], TimeSpan.FromHours(1), default);
                (await CreateAsync(first, key, "old")).ShouldBe("old");
            }

            VirtualNode second = await cluster.AddAsync(AddStores);
            await cluster.StopAsync(cluster.Nodes[0]);
            foreach (string key in Keys)
            {
                (await second.Get<IOutputCacheStore>().GetAsync(key, default)).ShouldNotBeNull();
                (await CreateAsync(second, key, "unused")).ShouldBe("old");
                await first.Get<HybridCache>().RemoveAsync(key);
                (await CreateAsync(second, key, "new")).ShouldBe("new");
            }

            await first.Get<IOutputCacheStore>().EvictByTagAsync("pages", default);
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(5));
            cluster.Kill(cluster.Nodes[0]);
            foreach (string key in Keys)
            {
                (await second.Get<IDistributedCache>().GetStringAsync(key)).ShouldBe("session");
                (await second.Get<IOutputCacheStore>().GetAsync(key, default)).ShouldBeNull();
            }
        });

    private static void AddStores(PinyonBuilder pinyon) =>
        pinyon.AddDistributedCache().AddOutputCache().AddHybridCache();

    private static ValueTask<string> CreateAsync(VirtualNode node, string key, string value) =>
        node.Get<HybridCache>().GetOrCreateAsync(key, _ => ValueTask.FromResult(value));
}
