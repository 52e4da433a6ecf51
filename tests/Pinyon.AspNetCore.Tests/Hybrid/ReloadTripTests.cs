using Pinyon.Messages;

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

    [Fact]
    public void The_instance_that_has_reloaded_a_key_serves_it_without_a_request() => Trio.Run(async trio =>
    {
        await trio.WarmAsync("old");
        await trio.B.RemoveByTagAsync("tree");
        await trio.GetAsync(trio.A, "new", FactorySeconds);
        int gets = CountGets();

        (await trio.GetAsync(trio.A, "newer")).ShouldBe("new");

        CountGets().ShouldBe(gets);

        int CountGets() => trio.Cluster.Network.GetRequestCount(trio.Nodes[0].Member, PeerOperation.Get);
    });
}
