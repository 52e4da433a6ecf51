using Pinyon.Resp.Tests.Execution;
using Pinyon.Testing;

namespace Pinyon.Resp.Tests.Keyspaces;

/// <summary>
/// Tests which commands run while the owner of the key A is frozen. In a sharded database, B has another owner.
/// </summary>
public sealed class RefusedCommandTests
{
    private const string Refusal = "TRYAGAIN The update was not applied";

    public static MatrixTheoryData<GroupPlacement, string> Updates => new(
        Enum.GetValues<GroupPlacement>(),
        [
            "INCR A",
            "SET A 1 NX",
            "GETDEL A",
            "EXPIRE A 100",
            "HSET A field 1",
            "RENAME A B",
            "RENAME B A",
            "COPY A B REPLACE",
            "MSETNX B 1 A 1",
            "EVAL return(redis.call('INCR',KEYS[1])) 1 A",
            "EVAL return(redis.call('SET',KEYS[1],redis.call('EXISTS',ARGV[1]))) 1 B A",
            "MULTI; INCR B; INCR A; PUBLISH channel message; EXEC",
            "MULTI; DBSIZE; INCR A; INCR B; EXEC",
            "WATCH A; MULTI; SET A 1; EXEC",
            "WATCH A; MULTI; SET B 1; EXEC",
        ]);

    public static MatrixTheoryData<GroupPlacement, string> OtherCommands => new(
        Enum.GetValues<GroupPlacement>(),
        [
            "GET A; MGET A B; TTL A; EXISTS A B; SUNION C D E",
            "SET A 1; SET A 2 EX 100; DEL A",
            "MSET A 1 B 2; DEL A B",
            "STRLEN A; MSET A 1; STRLEN A; DEL A",
            "EVAL_RO return(#redis.call('MGET',KEYS[1],KEYS[2])) 2 A B",
            "MULTI; GET A; GET B; EXEC",
            "MULTI; SET A 1; SET B 2; EXEC",
            "MULTI; STRLEN A; SET A 1; EXEC",
            "MULTI; GET A; SET B 2; PUBLISH channel message; EXEC",
        ]);

    [Theory]
    [MemberData(nameof(Updates))]
    public void An_update_is_refused_and_changes_nothing(GroupPlacement placement, string commands) =>
        Run(placement, async (cluster, send) =>
        {
            foreach (int node in new[] { 0, 1 }) (await send(node, commands))[^1].ShouldContain(Refusal);

            await cluster.Virtual.HealAsync();
            (await send(0, "INCR A; INCR B; TTL A")).ShouldBe([":42", ":8", ":-1"]);
        });

    [Theory]
    [MemberData(nameof(OtherCommands))]
    public void Reads_and_plain_writes_are_not_refused(GroupPlacement placement, string commands) =>
        Run(placement, async (_, send) =>
        {
            foreach (int node in new[] { 0, 1 })
            {
                string[] replies = await send(node, commands);
                replies.ShouldAllBe(reply => !reply.StartsWith('-') && !reply.Contains("TRYAGAIN"));
            }
        });

    [Fact]
    public void A_refused_update_fails_no_other_command_of_its_pipeline() =>
        Run(GroupPlacement.Sharded, async (_, send) =>
        {
            string[] replies = await send(0, "STRLEN A; INCR A; INCR B; MSET A 123; STRLEN A");

            replies[1].ShouldContain(Refusal);
            replies.Where((_, index) => index != 1).ShouldBe([":0", ":8", "OK", ":3"]);
        });

    // The test gets a function that sends a pipeline through one of the two running nodes.
    private static void Run(GroupPlacement placement, Func<RespCluster, Func<int, string, Task<string[]>>, Task> test)
    {
        ExecutionCluster.Run(group => group.Placement = placement, RunAsync);

        async Task RunAsync(RespCluster cluster)
        {
            VirtualNode owner = cluster.Virtual.GetOwner("a", "default");
            VirtualNode[] others = [.. cluster.Virtual.Nodes.Where(node => node != owner)];
            string otherKey = cluster.KeyOwnedBy(cluster.Virtual.Nodes.ToList().IndexOf(others[0]));
            await SendAsync(0, "SET A 41; SET B 7");
            cluster.Virtual.Freeze(owner);
            await Task.WhenAll(others.Select(node => node.Node.PingAsync(owner.Name)));
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(200));

            await test(cluster, SendAsync);

            async Task<string[]> SendAsync(int node, string commands)
            {
                using TestClient client = cluster.Connect(others[node]);
                IEnumerable<string[]> lines = commands.Split("; ").Select(line => line.Split(' '));
                return await client.PipelineAsync([.. lines.Select(words => string.Join(' ', words.Select(ToKey)))]);
            }

            string ToKey(string word) => word switch { "A" => "a", "B" => otherKey, _ => word };
        }
    }
}
