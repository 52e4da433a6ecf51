namespace Pinyon.Stress.Tests;

/// <summary>
/// Tests every route of a get and a set with real threads and sockets. See tests/README.md#stress-tests.
/// </summary>
[Trait("Seeds", "many")]
public sealed class EveryCallEndsTests(ITestOutputHelper output)
{
    private static readonly TimeSpan PhaseDuration =
        TimeSpan.FromMilliseconds(Tier.Size(500, full: 1_000, release: 7_000));

    public static TheoryData<Mishap> Mishaps => [.. Enum.GetValues<Mishap>()];

    [Theory]
    [MemberData(nameof(Mishaps))]
    public async Task Every_call_ends_with_its_own_value_or_an_explained_error(Mishap mishap)
    {
        Poison.IsEnabled.ShouldBeTrue();
        using var log = new ClusterLog();
        await using var cluster = new StressCluster(mishap, log);
        await cluster.StartAsync();
        try
        {
            await RunPhasesAsync(mishap, cluster, log);
        }
        finally
        {
            foreach (string warning in log.Warnings.Values) output.WriteLine($"warning: {warning}");
        }

        if (mishap is not (Mishap.TimeOut or Mishap.Disconnect)) log.HasFailedOver.ShouldBeFalse();

        // HybridCache only logs a failed read. After a cancelled removal, it skips the cluster on purpose.
        if (GetTypicalFailure(mishap) is null or Failure.Injected) log.Warnings.ShouldNotContainKey("ClusterFailed");
        await WaitForReleaseAsync(cluster);
        cluster.FindStoreErrors().ShouldBeEmpty();
        log.Errors.ShouldBeEmpty();
    }

    private static Failure? GetTypicalFailure(Mishap mishap) => mishap switch
    {
        Mishap.Cancel or Mishap.Overwrite => Failure.Cancelled,
        Mishap.Throw => Failure.Injected,
        Mishap.TimeOut => Failure.TimedOut,
        Mishap.Disconnect => Failure.OwnerUnreachable,
        _ => null,
    };

    private static async Task WaitForReleaseAsync(StressCluster cluster)
    {
        // A cancelled call can go on at the key's owner, until its request times out.
        var deadline = Deadline.After(TimeSpan.FromSeconds(30), TimeProvider.System);
        await Wait.UntilAsync(() => !cluster.FindLeaks().Any() || deadline.Remaining == TimeSpan.Zero);
        if (deadline.Remaining == TimeSpan.Zero) cluster.FindLeaks().ShouldBeEmpty();
    }

    // Causes the mishaps that do not belong to a single call.
    private static async Task DisturbAsync(Mishap mishap, StressCluster cluster, CancellationToken stop)
    {
        var random = new Random(1);
        var maxPause = TimeSpan.FromMilliseconds(mishap is Mishap.Disconnect ? 100 : 500);
        while (!stop.IsCancellationRequested)
        {
            await Task.Delay(maxPause * random.NextDouble(), TimeProvider.System, CancellationToken.None);
            if (mishap is Mishap.JoinAndLeave) await cluster.JoinAndLeaveAsync();
            if (mishap is Mishap.Disconnect) cluster.ResetConnections(random);
            if (mishap is Mishap.TimeOut)
            {
                TimeSpan stall = StressCluster.ShortTimeout * (0.8 + (0.4 * random.NextDouble()));
                IoThreadGroup.Peers.Next().Post(_ => Delays.Block(stall), state: null);
            }
        }
    }

    private async Task RunPhasesAsync(Mishap mishap, StressCluster cluster, ClusterLog log)
    {
        using var workloads = new Workloads(cluster);
        Phase[] phases = [.. (await workloads.CreateAsync()).Select(routes => new Phase(mishap, routes, log))];
        using var stop = new CancellationTokenSource();
        var disturbing = Task.Run(() => DisturbAsync(mishap, cluster, stop.Token), CancellationToken.None);
        string[] faults = [];
        for (int i = 0; i < phases.Length && faults.Length == 0; i++)
        {
            faults = await phases[i].RunAsync(PhaseDuration, seed: i);
            output.WriteLine($"{phases[i].Name}: {phases[i].Summary}");
        }

        await stop.CancelAsync();
        if (faults.Length > 0) Assert.Fail(string.Join('\n', faults));
        await disturbing;
        if (GetTypicalFailure(mishap) is { } typical) phases.ShouldContain(phase => phase.HasFailedWith(typical));
    }
}
