using Microsoft.AspNetCore.OutputCaching;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Testing;
using ZiggyCreatures.Caching.Fusion;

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
    public void No_store_fails_a_call_while_updates_are_refused() => VirtualCluster.Run(
        nodes: 3,
        pinyon => pinyon.AddHybridCache().AddDistributedCache().AddOutputCache(),
        async cluster =>
        {
            VirtualNode node = await FreezeOwnerAsync(cluster, "key", "distributed");
            CancellationToken none = CancellationToken.None;

            var sessions = node.Get<IDistributedCache>();
            await sessions.SetAsync("key", [1], new() { SlidingExpiration = TimeSpan.FromMinutes(1) }, none);
            await sessions.RefreshAsync("key", none);
            (await sessions.GetAsync("key", none)).ShouldBe([1]);
            await sessions.RemoveAsync("key", none);

            var pages = node.Get<IOutputCacheStore>();
            await pages.SetAsync("key", [2], ["tag"], TimeSpan.FromMinutes(1), none);
            (await pages.GetAsync("key", none)).ShouldBe([2]);
            await pages.EvictByTagAsync("tag", none);

            // The removal of a fail-safe entry first tries to shorten its life, which is an update.
            var objects = node.Get<PinyonHybridCache>();
            foreach (int value in new[] { 3, 4 })
            {
                PinyonEntryOptions failSafe = new() { IsFailSafeEnabled = true };
                (await objects.GetOrCreateAsync("key", _ => ValueTask.FromResult(value), failSafe)).ShouldBe(value);
                await objects.RemoveAsync("key");
            }
        });

    [Fact]
    public void FusionCache_runs_its_factory_although_its_lock_is_refused() => VirtualCluster.Run(
        nodes: 3,
        pinyon =>
        {
            pinyon.AddGroup("fusion", group => group.Placement = GroupPlacement.SingleOwner);
            pinyon.Services.AddFusionCache().WithPinyon().WithSystemTextJsonSerializer();
        },
        async cluster =>
        {
            IFusionCache cache = (await FreezeOwnerAsync(cluster, "key", "fusion")).Get<IFusionCache>();

            await cluster.InRealTimeAsync(async () =>
                (await cache.GetOrSetAsync("key", _ => Task.FromResult(5))).ShouldBe(5));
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

    /// <summary>Freezes the owner of a key, and returns another node once the key's updates are refused.</summary>
    internal static async Task<VirtualNode> FreezeOwnerAsync(VirtualCluster cluster, string key, string group)
    {
        VirtualNode owner = cluster.GetOwner(key, group);
        VirtualNode[] others = [.. cluster.Nodes.Where(node => node != owner)];
        cluster.Freeze(owner);
        await Task.WhenAll(others.Select(node => node.Node.PingAsync(owner.Name)));

        Task<long> update = others[0].GetGroup(group).IncrementAsync(key).AsTask();
        (await Assert.ThrowsAsync<CacheException>(() => update)).Failure.ShouldBe(CacheFailure.UpdateRefused);
        return others[0];
    }
}
