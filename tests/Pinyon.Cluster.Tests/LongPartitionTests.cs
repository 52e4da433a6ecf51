using Pinyon.TestKit.Hosts;

namespace Pinyon.Cluster.Tests;

/// <summary>
/// Tests a host that is disconnected for over a minute. The test mostly waits, so it may run in parallel with others.
/// </summary>
[Trait("Tier", "full")]
public sealed class LongPartitionTests(ITestOutputHelper output)
{
    private static readonly TimeSpan CutFor = TimeSpan.FromSeconds(70);

    // TCP retransmits 63 s and 123 s after the partition starts, so members must open a new connection to recover
    // sooner. Tests in virtual time check the target of 12 s.
    [Fact]
    public async Task A_70_second_partition_heals_without_waiting_for_TCP_retransmission()
    {
        using var network = HostNetwork.Create(3);
        await using LocalCluster cluster = await HostsTests.StartAsync(network);
        network.CutOff(network.Hosts[2]);
        await Task.Delay(CutFor, TimeProvider.System, TestContext.Current.CancellationToken);
        await cluster.SeesAsync(cluster.Nodes[2], 1);

        long healed = TimeProvider.System.GetTimestamp();
        network.Heal();
        await Task.WhenAll(cluster.Nodes.Select(node => cluster.SeesAsync(node, 3)));

        TimeSpan took = TimeProvider.System.GetElapsedTime(healed);
        output.WriteLine($"one view after {took.TotalSeconds:0.0} s");
        took.ShouldBeLessThan(TimeSpan.FromSeconds(40));
    }
}
