using Pinyon.TestKit.Histories;

namespace Pinyon.Cluster.Tests;

/// <summary>
/// Tests the read-your-writes guarantee with real processes: operations on a key are linearizable through any node.
/// </summary>
public sealed class HotKeysTests(ITestOutputHelper output)
{
    private const int Clients = 16;
    private const int Operations = 400;

    private readonly HistoryRecorder _history = new(TimeProvider.System);

    [Fact]
    public async Task Hot_keys_are_linearizable_through_any_node()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync();

        await RunAsync(cluster, frozen: null, _ => { });

        _history.Check(Consistency.Register);
        _history.Operations.ShouldAllBe(operation => operation.Outcome == OperationOutcome.Acknowledged);
    }

    [Fact]
    [Trait("Tier", "full")]
    public async Task Hot_keys_stay_linearizable_while_a_node_is_frozen()
    {
        await using LocalCluster cluster = await LocalCluster.StartAsync("--request-timeout", "1s");
        string key = HotKeysClient.Keys[0];
        ServerNode owner = cluster.Nodes[await cluster.FindOwnerAsync(key)];
        await cluster.DeleteAsync(owner, key);
        int answers = 0;
        Moment frozen = default;
        int downAtStart = TimesDown(cluster, owner);

        // The owner is frozen from the thousandth response until a client first notices that the owner does not
        // respond.
        await RunAsync(cluster, owner, operation =>
        {
            if (Interlocked.Increment(ref answers) == 1000)
            {
                frozen = _history.Now();
                Signals.Freeze(owner.Process.Id);
            }
            else if (operation.Outcome is not OperationOutcome.Acknowledged)
            {
                Signals.Thaw(owner.Process.Id);
            }
        });

        // If the owner was resumed late, a fallback node has served requests without the owner's entries.
        if (TimesDown(cluster, owner) > downAtStart)
        {
            output.WriteLine($"{owner.Name} counted as down");
            HotKeysClient.RecordChange(_history, "a fallback node", frozen);
        }

        _history.Check(Consistency.Register);
        _history.Operations.ShouldContain(operation => operation.Outcome == OperationOutcome.Unknown);
    }

    private static int TimesDown(LocalCluster cluster, ServerNode member) =>
        cluster.Nodes.Sum(node => node.Process.Output.AsSpan().Count($"warn: Member {member.Name} at "));

    /// <summary>Runs the clients.</summary>
    /// <param name="cluster">The nodes.</param>
    /// <param name="frozen">
    /// A node that every second client avoids, because requests to it wait until it is resumed.
    /// </param>
    /// <param name="onResponse">Called for every response.</param>
    private async Task RunAsync(LocalCluster cluster, ServerNode? frozen, Action<Operation> onResponse)
    {
        ServerNode[] awake = [.. cluster.Nodes.Where(node => node != frozen)];
        await Task.WhenAll(Enumerable.Range(1, Clients)
            .Select(i => new HotKeysClient(i, cluster, i % 2 == 0 ? awake : cluster.Nodes, _history))
            .Select(client => Task.Run(() => client.RunAsync(Operations, onResponse))));
        Operation[] operations = [.. _history.Operations];
        output.WriteLine(
            $"{operations.Length} operations until {operations.Max(operation => operation.End.Time)}, "
            + $"{operations.Count(operation => operation.Outcome is OperationOutcome.Unknown)} of unknown outcome, "
            + $"{operations.Count(operation => operation is { IsWrite: false, Value: not null })} gets saw a value");
    }
}
