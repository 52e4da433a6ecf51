using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Testing;

public sealed class StoresUnderFaultsTests
{
    [Fact]
    public void A_session_is_still_found_while_its_owner_is_frozen() => VirtualCluster.Run(
        nodes: 3,
        pinyon => pinyon.AddDistributedCache(),
        async cluster =>
        {
            VirtualNode owner = cluster.GetOwner("session");
            IDistributedCache cache = cluster.Nodes.First(node => node != owner).Get<IDistributedCache>();
            await cache.SetAsync("session", [1], CancellationToken.None);

            cluster.Freeze(owner);

            (await cache.GetAsync("session", CancellationToken.None)).ShouldBe([1]);
        });

    [Fact]
    public void An_owner_that_resumes_serves_no_old_object_from_L1() => VirtualCluster.Run(
        nodes: 3,
        pinyon => pinyon.AddHybridCache(),
        async cluster =>
        {
            VirtualNode owner = cluster.GetOwner("key");
            for (int i = 0; i < 2; i++) (await ReadAsync()).ShouldBe("old");
            cluster.Freeze(owner);
            await cluster.Nodes.First(node => node != owner).Get<HybridCache>().SetAsync("key", "new");

            Task<string> readBeforeAnyTimer = ReadAsync();
            await cluster.HealAsync();

            (await readBeforeAnyTimer).ShouldBe("new");

            async Task<string> ReadAsync() =>
                await owner.Get<HybridCache>().GetOrCreateAsync("key", _ => ValueTask.FromResult("old"));
        });

    [Fact]
    public void A_virtual_cluster_rejects_a_keyed_node_before_it_uses_the_real_network() =>
        Should.Throw<NotSupportedException>(() =>
            VirtualCluster.Run(1, pinyon => pinyon.Services.AddPinyon("far", _ => { }), _ => Task.CompletedTask));
}
