using Pinyon.Configuration;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Keyspaces;

/// <summary>Tests commands and transactions that are too large for the heap of a small container.</summary>
[Collection(typeof(RunsAlone))]
public sealed class ReplyLimitTests
{
    private static readonly MemoryPlan SmallPlan = MemoryPlan.ForServer(limitBytes: 128 << 20, entryBytes: 64 << 20);

    [Theory]
    [InlineData(0, 0, GroupPlacement.Sharded, "PING")]
    [InlineData(1, 1, GroupPlacement.Sharded, "PING")]
    [InlineData(0, 1, GroupPlacement.Sharded, "PING")]
    [InlineData(1, 1, GroupPlacement.SingleOwner, "PING")]
    [InlineData(1, 1, GroupPlacement.SingleOwner, "DBSIZE")]
    public void A_transaction_whose_result_is_too_large_applies_nothing(
        int counterOwner, int valueOwner, GroupPlacement placement, string other) =>
        Run(placement, nodes: 2, async cluster =>
        {
            string counter = cluster.KeyOwnedBy(counterOwner, "counter");
            string large = cluster.KeyOwnedBy(valueOwner, "large");
            TestClient client = cluster.Connect();
            await client.CallAsync("SET", large, new byte[SmallPlan.MaxProcedureResultBytes / 3]);
            string get = $"GET {large}";
            string[][] reads = [[get, get, get, get], [$"MGET {large} {large} {large} {large}"]];

            foreach (string[] read in reads)
            {
                string[] replies = await client.PipelineAsync(["MULTI", $"INCR {counter}", other, .. read, "EXEC"]);

                (await client.CallAsync("GET", counter)).ShouldBe("(nil)");
                replies[^1].ShouldStartWith("-ERR");
                replies[^1].ShouldContain("Nothing was written");
            }

            (await client.PipelineAsync("MULTI", $"INCR {counter}", get, get, "EXEC"))[^1].ShouldStartWith("[:1, ");
        });

    [Fact]
    public void A_transaction_applies_nothing_if_only_the_results_of_all_owners_together_are_too_large() =>
        Run(GroupPlacement.Sharded, nodes: 2, async cluster =>
        {
            string[] keys = [cluster.KeyOwnedBy(0), cluster.KeyOwnedBy(1)];
            TestClient client = cluster.Connect();
            foreach (string key in keys) await client.CallAsync("SET", key, new byte[4 << 20]);

            string[] replies = await client.PipelineAsync("MULTI", $"GETDEL {keys[0]}", $"GETDEL {keys[1]}", "EXEC");

            (await client.CallAsync(["EXISTS", .. keys])).ShouldBe(":2");
            replies[^1].ShouldContain("Nothing was written");
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void MGET_of_very_many_keys_allocates_little_until_it_has_reserved_memory() =>
        Run(GroupPlacement.Sharded, nodes: 1, async cluster =>
        {
            string[] keys = Execution.ExecutionCluster.CreateKeys(cluster.Options.MaxArguments - 1);
            byte[] command = TestClient.Encode(["MGET", .. keys]);
            TestClient rival = cluster.Connect();
            await rival.Session.Memory.ReserveKeysAsync(int.MaxValue);
            TestClient client = cluster.Connect();
            client.SendRaw(command.AsSpan(..^1));
            await client.IsSilentAsync();

            long before = Allocations.OnThisThread();
            client.SendRaw(command.AsSpan(^1..));
            (await client.IsSilentAsync()).ShouldBeTrue();

            (Allocations.OnThisThread() - before).ShouldBeLessThan(4L * command.Length);
            rival.Session.Memory.Release();
            (await client.ReadReplyAsync()).Items.Count.ShouldBe(keys.Length);
        });

    private static void Run(GroupPlacement placement, int nodes, Func<RespCluster, Task> test) => RespCluster.Run(
        nodes,
        test,
        node => node.Configure(options =>
        {
            options.MemoryPlan = SmallPlan;
            options.AddGroup(PinyonNodeOptions.DefaultGroup, group => group.Placement = placement);
        }),
        new RespOptions { MaxCommandBytes = (int)SmallPlan.MaxBodyBytes });
}
