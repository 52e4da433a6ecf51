using Pinyon.Resp.Tests.Execution;
using Pinyon.Testing;

namespace Pinyon.Resp.Tests.Keyspaces;

/// <summary>
/// Tests the updates of the key A that its owner has applied, and that wait for its replica, when it freezes. In a
/// sharded database, B has another owner.
/// </summary>
public sealed class FrozenOwnerTests
{
    private const string Unknown = "The write may be lost";

    public static MatrixTheoryData<GroupPlacement, string> Updates => new(
        Enum.GetValues<GroupPlacement>(),
        [
            "INCR A",
            "INCR A; INCR A; INCR A",
            "EVAL return(redis.call('INCR',KEYS[1])) 1 A",
            "EVAL return(redis.call('INCR',ARGV[1])) 0 A",
            "WATCH A; MULTI; INCR A; EXEC",
        ]);

    [Theory]
    [MemberData(nameof(Updates))]
    public void An_owner_neither_acknowledges_nor_repeats_the_updates_that_its_successor_lacks(
        GroupPlacement placement, string commands) =>
        Run(placement, commands, arrives: false, async (cluster, other, finish) =>
        {
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(13));
            (await other("INCRBY A 1000")).ShouldBe(":1050");

            string[] replies = await finish();

            replies.Where(reply => reply is not ("OK" or "QUEUED")).ShouldAllBe(reply => reply.Contains(Unknown));
            (await other("GET A")).ShouldBe("1050");
        });

    [Theory]
    [MemberData(nameof(Updates))]
    public void An_owner_acknowledges_its_updates_after_a_short_freeze(GroupPlacement placement, string commands) =>
        Run(placement, commands, arrives: false, async (cluster, other, finish) =>
        {
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(8));

            string[] replies = await finish();

            int sum = 50 + commands.Split("INCR").Length - 1;
            replies[^1].ShouldContain($":{sum}");
            (await other("GET A")).ShouldBe($"{sum}");
        });

    [Theory]
    [InlineData("INCR A; INCR B")]
    [InlineData("SET A 1; SET A 2; INCR B")]
    [InlineData("APPEND A 1; APPEND B 1")]
    public void The_other_commands_of_the_pipeline_are_applied_at_most_once(string commands) =>
        Run(GroupPlacement.Sharded, commands, arrives: true, async (cluster, other, finish) =>
        {
            await cluster.AdvanceAsync(TimeSpan.FromSeconds(13));

            (await finish())[0].ShouldContain(Unknown);

            (await other("GET B")).ShouldBe("1");
        });

    // The test gets a function that calls another node, and one that resumes the owner and returns its replies.
    private static void Run(
        GroupPlacement placement,
        string commands,
        bool arrives,
        Func<VirtualCluster, Func<string, Task<string>>, Func<Task<string[]>>, Task> test)
    {
        ExecutionCluster.Run(group => (group.Placement, group.ReplicaCount) = (placement, 1), RunAsync);

        async Task RunAsync(RespCluster cluster)
        {
            VirtualNode owner = cluster.Virtual.GetOwner("A", "default");
            VirtualNode[] others = [.. cluster.Virtual.Nodes.Where(node => node != owner)];
            string otherKey = cluster.KeyOwnedBy(cluster.Virtual.Nodes.ToList().IndexOf(others[0]));
            using TestClient client = cluster.Connect(owner);
            using TestClient other = cluster.Connect(others[0]);
            await client.CallAsync("SET A 50");

            // The owner's messages either are lost, or arrive before the freeze while their replies do not.
            if (arrives) cluster.Virtual.Delay(owner, TimeSpan.FromMilliseconds(8));
            else Array.ForEach(others, node => cluster.Virtual.Partition(owner, node));
            Task<string[]> replies = client.PipelineAsync(WithKey(commands).Split("; "));
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(10));
            cluster.Virtual.Freeze(owner);
            Task noticed = Task.WhenAll(others.Select(node => node.Node.PingAsync(owner.Name)));

            await test(cluster.Virtual, command => other.CallAsync(WithKey(command)), async () =>
            {
                await noticed;
                await cluster.Virtual.HealAsync();
                return await replies;
            });

            string WithKey(string text) => text.Replace(" B", $" {otherKey}", StringComparison.Ordinal);
        }
    }
}
