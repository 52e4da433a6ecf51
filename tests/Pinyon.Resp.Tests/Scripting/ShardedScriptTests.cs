using Pinyon.Resp.Scripting;

namespace Pinyon.Resp.Tests.Scripting;

/// <summary>Tests the bounds of scripts in a sharded database, and what works below them.</summary>
public sealed class ShardedScriptTests
{
    public static TheoryData<int, string> RefusedScripts => new MatrixTheoryData<int, string>(
        [1, 3],
        [
            $"for i = 1, {ScriptRun.MaxShardedCommands} do redis.call('incr', 'n') end",
            $"for i = 1, {ScriptDriver.MaxUndeclaredKeys} / 500 do local keys = {{}} "
                + "for j = 1, 500 do keys[j] = i .. '-' .. j end redis.call('del', unpack(keys)) end",
            "redis.pcall('flushdb')",
        ]);

    [Theory]
    [MemberData(nameof(RefusedScripts))]
    public void A_script_beyond_a_bound_applies_nothing_and_names_the_option(int nodes, string script) =>
        RespCluster.Run(nodes, async cluster =>
        {
            TestClient subscriber = cluster.Connect();
            await subscriber.CallAsync("SUBSCRIBE news");
            TestClient client = cluster.Connect();

            string reply = await client.CallAsync(
                "EVAL", $"redis.call('set', 'k', 1) redis.call('publish', 'news', 1) {script}", 0);

            reply.ShouldContain("placement=single-owner");
            await client.ExpectAsync("DBSIZE => :0");
            (await subscriber.IsSilentAsync()).ShouldBeTrue();
        });

    [Fact]
    public void A_script_that_runs_out_of_time_on_a_slow_network_names_the_option() =>
        RespCluster.Run(2, async cluster =>
        {
            cluster.Virtual.Delay(cluster.Virtual.Nodes[1], TimeSpan.FromMilliseconds(50));

            string reply = await cluster.Connect().CallAsync("EVAL", "for i = 1, 999 do redis.call('get', i) end", 0);

            reply.ShouldContain("5000 ms. Nothing was written. Use a database with placement=single-owner");
        });

    [Fact]
    public void A_short_script_with_many_commands_runs_at_the_owner_in_one_call() =>
        RespCluster.Run(2, async cluster =>
        {
            const string Sum = "local n = 0 for i = 1, 200 do n = n + redis.call('hget', KEYS[1], i) end return n";
            TestClient client = cluster.Connect();
            string[] keys = [.. Enumerable.Range(0, 8).Select(i => $"hash{i}")];
            string fields = string.Join(' ', Enumerable.Range(1, 2_000).Select(i => $"{i} 1"));
            foreach (string key in keys) await client.CallAsync($"HSET {key} {fields}");

            // With a round trip for each command, the script would exceed its time limit.
            cluster.Virtual.Delay(cluster.Virtual.Nodes[1], TimeSpan.FromMilliseconds(50));

            foreach (string key in keys) (await client.CallAsync("EVAL", Sum, 1, key)).ShouldBe(":200");
        });

    [Fact]
    public void A_flush_between_the_keys_of_a_transaction_is_refused() => RespCluster.Run(3, async cluster =>
    {
        string[] replies = await cluster.Connect().PipelineAsync(
            "SET old 1", "MULTI", "SET a 1", "FLUSHDB", "SET b 1", "EXEC", "KEYS *");

        replies[^2].ShouldStartWith("-EXECABORT");
        replies[^2].ShouldContain("placement=single-owner");
        replies[^1].ShouldBe("[old]");
    });

    [Fact]
    public void A_delete_loop_after_a_scan_sees_the_scripts_own_writes() => RespCluster.Run(3, async cluster =>
    {
        const string Script = """
            redis.call('set', 'key-new', 1)
            redis.call('del', 'key0')
            local cursor, deleted = 0, 0
            repeat
                local page = redis.call('scan', cursor, 'match', 'key*', 'count', 10)
                cursor = tonumber(page[1])
                for _, key in ipairs(page[2]) do deleted = deleted + redis.call('del', key) end
            until cursor == 0
            return {deleted, redis.call('dbsize'), redis.call('keys', '*'), redis.call('randomkey')}
            """;
        TestClient client = cluster.Connect();
        await client.PipelineAsync(["SET other 1", .. Enumerable.Range(0, 200).Select(i => $"SET key{i} 1")]);

        (await client.CallAsync("EVAL", Script, 0)).ShouldBe("[:200, :1, [other], other]");
    });
}
