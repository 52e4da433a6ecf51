using Pinyon.Messages;
using Pinyon.Testing;

namespace Pinyon.AspNetCore.Tests.Hybrid;

/// <summary>Counts the round trips of a load whose key was in the L1 of other instances before its removal.</summary>
public sealed class ReloadTripTests
{
    private const double OneWaySeconds = 0.01;
    private const double FactorySeconds = 0.05;

    [Theory]
    [InlineData(0, 0)]
    [InlineData(1, 2)]
    public void A_reload_does_not_wait_for_the_holders_of_the_removed_entry(int loader, int roundTrips) =>
        Trio.Run(async trio =>
        {
            await trio.WarmAsync("old");
            await trio.B.RemoveByTagAsync("tree");
            await trio.PassAsync(0.001);
            trio.Cluster.Network.Latency = () => TimeSpan.FromSeconds(OneWaySeconds);
            double start = trio.Seconds;

            string loaded = await trio.GetAsync(trio.Nodes[loader].Get<PinyonHybridCache>(), "new", FactorySeconds);

            loaded.ShouldBe("new");
            (trio.Seconds - start).ShouldBe(FactorySeconds + (2 * roundTrips * OneWaySeconds), OneWaySeconds / 2);
            await trio.ShouldAllHaveAsync("new");
        });

    [Theory]
    [InlineData(3)]
    [InlineData(8)]
    public void Each_other_instance_needs_one_get_after_a_reload(int instances) => Trio.Run(async trio =>
    {
        while (trio.All.Length < instances) await trio.Cluster.AddAsync();
        await trio.PassAsync(5);
        VirtualNode owner = trio.Cluster.GetOwner(Trio.Key);
        PinyonHybridCache loader = trio.Cluster.Nodes.First(node => node != owner).Get<PinyonHybridCache>();
        await trio.WarmAsync("old");
        await loader.RemoveByTagAsync("tree");
        await trio.GetAsync(loader, "new", FactorySeconds);
        int gets = trio.Cluster.Network.GetRequestCount(owner.Member, PeerOperation.Get);

        await trio.WarmAsync("new");

        // Neither the owner nor the loader needs one.
        (trio.Cluster.Network.GetRequestCount(owner.Member, PeerOperation.Get) - gets).ShouldBe(instances - 2);
    });
}
