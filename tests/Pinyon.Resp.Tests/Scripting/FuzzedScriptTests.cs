using static Pinyon.Resp.Tests.Execution.ExecutionCluster;

namespace Pinyon.Resp.Tests.Scripting;

/// <summary>Covers the bugs in scripts that the differential fuzzer of Pinyon.Cluster.Tests has found.</summary>
public sealed class FuzzedScriptTests
{
    [Theory]
    [InlineData(GroupPlacement.Sharded, "'dbsize'")]
    [InlineData(GroupPlacement.Sharded, "'copy',KEYS[1],'copy','db',1,'replace'")]
    [InlineData(GroupPlacement.SingleOwner, "'copy',KEYS[1],'copy','db',1,'replace'")]
    public void A_script_does_not_queue_its_commands_in_a_later_transaction(GroupPlacement placement, string call) =>
        Run(options => options.Placement = placement, async cluster =>
        {
            string script = $"EVAL return(redis.call({call})) 1 key";
            for (int node = 0; node < cluster.Servers.Count; node++)
            {
                TestClient client = cluster.Connect(node);
                await client.PipelineAsync("SET key value", script);

                string[] replies = await client.PipelineAsync(script, "MULTI", "GET key", "EXEC");

                replies.ShouldBe([":1", "OK", "QUEUED", "[value]"]);
            }
        });

    [Fact]
    public void An_EXEC_whose_script_is_stopped_fails_with_the_error_of_the_script() => Run(_ => { }, async cluster =>
    {
        string[] replies = await cluster.Connect().PipelineAsync("MULTI", "EVAL redis.call('flushdb') 0", "EXEC");

        replies[^1].ShouldStartWith("-ERR Script killed: 'flushdb'");
    });

    [Fact]
    public void A_negative_zero_keeps_its_sign_in_tonumber() => Run(_ => { }, async cluster =>
        (await cluster.Connect().CallAsync("EVAL return(tostring(tonumber(ARGV[1]))) 0 -0.0")).ShouldBe("-0"));
}
