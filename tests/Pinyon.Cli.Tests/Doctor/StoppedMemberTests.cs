using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.Cli.Tests.Doctor;

/// <summary>Runs alone, because other tests would delay the healthy members and the timer that thaws node3.</summary>
[Trait("Tier", "full")]
[Collection(typeof(RunsAlone))]
public sealed class StoppedMemberTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Every_node_names_a_mostly_suspended_member_as_slow_until_it_recovers()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows has no SIGSTOP.");
        await using LocalCluster cluster = await LocalCluster.StartAsync("--memory", "64MB");
        TestCli[] clis = [.. cluster.Nodes.Select(node => new TestCli($"127.0.0.1:{node.HttpPort}") { Width = 200 })];

        // Compile the code for reports first, which would otherwise take twenty times as long.
        foreach (TestCli cli in clis) await cli.RunAsync("doctor");

        using var recovery = new CancellationTokenSource();
        Task throttling = ThrottleAsync(cluster.Nodes[2].Process.Id, recovery.Token);
        try
        {
            foreach (ServerNode node in cluster.Nodes) await node.Process.LineAsync("A slow member", Cancellation);
            foreach (TestCli cli in clis)
            {
                string diagnosis = (await cli.RunAsync("doctor")).Output;
                diagnosis.ShouldContain("node3 is slow");
                diagnosis.ShouldNotMatch("node[12] is slow|Most pings");
                (await cli.RunAsync("members")).Output.ShouldMatch("node1 +ready.*\nnode2 +ready.*\nnode3 +slow");
            }
        }
        finally
        {
            await recovery.CancelAsync();
            await throttling;
        }

        await Wait.UntilAsync(async () => !(await clis[0].RunAsync("doctor")).Output.Contains("is slow"));
    }

    private static async Task ThrottleAsync(int process, CancellationToken recovery)
    {
        while (!recovery.IsCancellationRequested)
        {
            Signals.Freeze(process);
            await Task.Delay(TimeSpan.FromMilliseconds(190), TimeProvider.System, CancellationToken.None);
            Signals.Thaw(process);
            await Task.Delay(TimeSpan.FromMilliseconds(10), TimeProvider.System, CancellationToken.None);
        }
    }
}
