using Pinyon.Resp.Tests.Execution;
using Pinyon.Testing;

namespace Pinyon.Resp.Tests.Keyspaces;

/// <summary>Tests the updates of the key A that its owner has applied, but not replicated, when it freezes.</summary>
public sealed class FrozenOwnerTests
{
    public static MatrixTheoryData<GroupPlacement, string> Updates => new(
        Enum.GetValues<GroupPlacement>(),
        [
            "INCR A",
            "INCR A; INCR A",
            "EVAL return(redis.call('INCR',KEYS[1])) 1 A",
            "WATCH A; MULTI; INCR A; EXEC",
        ]);

    [Theory]
    [MemberData(nameof(Updates))]
    public void An_owner_does_not_acknowledge_an_update_that_its_successor_lacks(
        GroupPlacement placement, string commands) =>
        Run(placement, commands, async (cluster, other, finish) =>
        {
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(13));
            (await other.CallAsync("INCRBY", "A", 1000)).ShouldBe(":1050");

            string[] replies = await finish();

            replies.ShouldContain(reply => reply.StartsWith("-ERR Read the key before you repeat the command."));
            replies.ShouldNotContain(reply => reply.Contains(":51"));
        });

    [Theory]
    [MemberData(nameof(Updates))]
    public void An_owner_acknowledges_an_update_after_a_short_freeze(GroupPlacement placement, string commands) =>
        Run(placement, commands, async (cluster, other, finish) =>
        {
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(6));

            string[] replies = await finish();

            replies.ShouldContain(reply => reply.Contains(":51"));
            int increments = commands.Split("INCR").Length - 1;
            (await other.CallAsync("GET", "A")).ShouldBe($"{50 + increments}");
        });

    // The test gets a client of another node, and a function that resumes the owner and returns its replies.
    private static void Run(
        GroupPlacement placement, string commands, Func<VirtualCluster, TestClient, Func<Task<string[]>>, Task> test)
    {
        ExecutionCluster.Run(group => (group.Placement, group.ReplicaCount) = (placement, 1), RunAsync);

        async Task RunAsync(RespCluster cluster)
        {
            VirtualNode owner = cluster.Virtual.GetOwner("A", "default");
            VirtualNode[] others = [.. cluster.Virtual.Nodes.Where(node => node != owner)];
            using TestClient client = cluster.Connect(owner);
            using TestClient other = cluster.Connect(others[0]);
            await client.CallAsync("SET", "A", 50);
            foreach (VirtualNode node in others) cluster.Virtual.Partition(owner, node);
            Task<string[]> replies = client.PipelineAsync(commands.Split("; "));
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(10));
            cluster.Virtual.Freeze(owner);
            await Task.WhenAll(others.Select(node => node.Node.PingAsync(owner.Name)));

            await test(cluster.Virtual, other, async () =>
            {
                await cluster.Virtual.HealAsync();
                return await replies;
            });
        }
    }
}
