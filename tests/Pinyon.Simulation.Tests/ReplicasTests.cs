using Pinyon.Messages;
using Pinyon.TestKit;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Checks the read-your-writes guarantee with one replica and the near cache. The history must be linearizable, and if
/// no message is lost, owner and replica must end up with the same entries.
/// </summary>
[Trait("Seeds", "many")]
public sealed class ReplicasTests(ITestOutputHelper output)
{
    /// <summary>After this time every message has arrived.</summary>
    private static readonly TimeSpan Quiet = TimeSpan.FromSeconds(10);

    public static TheoryData<string> ScenarioNames => [.. Scenarios.All.Select(scenario => scenario.Name)];

    [Theory]
    [MemberData(nameof(ScenarioNames))]
    public void Replicated_hot_keys_are_linearizable_and_the_replica_matches_the_owner(string name)
    {
        long replicated = 0;
        long skipped = 0;
        long found = 0;
        Scenario scenario = ScenarioKinds.Replicas(Scenarios.Named(name));
        scenario = scenario with
        {
            Settled = scenario.Faults.Count == 0
                ? async (world, keys) => found += await CompareAsync(world, keys)
                : scenario.Settled,
            Ended = node =>
            {
                replicated += node.Group.Statistics.Replicas.Replicated;
                skipped += node.Group.Statistics.Replicas.Skipped;
            },
        };

        int operations = Seeds.All.Sum(seed => Simulation.Run(scenario, seed).Count);

        output.WriteLine(
            $"{Seeds.All.Count()} seeds, {operations} operations: {replicated} replicated, {skipped} skipped; "
            + $"{found} keys had a value in the end");
        replicated.ShouldBeGreaterThan(0);
        (found > 0).ShouldBe(scenario.Faults.Count == 0);
    }

    /// <summary>Asserts that each owner and its replica have the same entries.</summary>
    /// <returns>The number of keys that have a value.</returns>
    private static async Task<int> CompareAsync(World world, IReadOnlyList<string> keys)
    {
        await world.PassAsync(Quiet);
        int found = 0;
        foreach (CacheKey key in keys.Select(key => new CacheKey(key)))
        {
            SimulatedNode node = world.AnyNode();
            Member replica = node.Node.Members[node.Node.View.Slots.MemberAt(key.Slot, rank: 1)];
            PeerResult owned = await ReadAsync(world.NodeOf(node.Node.GetOwner(key)), key, rank: 0);
            PeerResult replicated = await ReadAsync(world.NodeOf(replica), key, rank: 1);

            (replicated.Status, replicated.Version).ShouldBe((owned.Status, owned.Version), $"{key} at {replica}");
            replicated.Value.ToArray().ShouldBe(owned.Value.ToArray(), $"{key} at {replica}");
            found += owned.Status is PeerStatus.Found ? 1 : 0;
        }

        return found;
    }

    private static async Task<PeerResult> ReadAsync(SimulatedNode node, CacheKey key, int rank)
    {
        var header = new PeerHeader(node.Node.RingChecksum, Clock: 0, IsRedirected: false, NotAfter: 0)
        {
            FallbackRank = rank,
        };
        var request = new PeerRequest(
            PeerOperation.Get, PinyonNodeOptions.DefaultGroup, header, [new PeerItem(key)]);
        return (await node.Node.Handler.HandleAsync(request, TestContext.Current.CancellationToken)).Results[0];
    }
}
