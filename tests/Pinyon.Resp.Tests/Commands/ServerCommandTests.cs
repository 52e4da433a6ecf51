namespace Pinyon.Resp.Tests.Commands;

public sealed class ServerCommandTests
{
    [Theory]
    [InlineData("ROLE", "[master, :0, []]")]
    [InlineData("INFO nothing", "")]
    [InlineData("INFO CLUSTER modules", "# Modules\r\n\r\n# Cluster\r\ncluster_enabled:0\r\n")]
    [InlineData("COMMAND INFO nothing", "[(nil)]")]
    [InlineData("COMMAND DOCS nothing echo", "[echo, [summary, Returns its argument., group, connection]]")]
    [InlineData("COMMAND LIST FILTERBY PATTERN CONFIG|?ET", "[config|get, config|set]")]
    [InlineData("COMMAND LIST FILTERBY ACLCAT transaction", "[discard, exec, multi, unwatch, watch]")]
    [InlineData("COMMAND GETKEYS MSET a 1 b 2", "[a, b]")]
    [InlineData("COMMAND GETKEYS MEMORY USAGE a", "[a]")]
    [InlineData("COMMAND GETKEYS ECHO a", "-ERR The command has no key arguments")]
    [InlineData("COMMAND GETKEYS GET a b", "-ERR Invalid number of arguments specified for command")]
    [InlineData("COMMAND GETKEYS nothing a", "-ERR Invalid command specified")]
    [InlineData("MEMORY USAGE k SAMPLES", "-ERR syntax error")]
    [InlineData("MEMORY USAGE k SAMPLES 0", "(nil)")]
    [InlineData("OBJECT ENCODING k", "(nil)")]
    public void Server_commands_return_the_expected_replies_on_an_empty_node(string command, string expected) =>
        RespCluster.Run(nodes: 1, async cluster => (await cluster.Connect().CallAsync(command)).ShouldBe(expected));

    [Fact]
    public void COMMAND_INFO_describes_GET_in_the_same_format_as_Redis() => RespCluster.Run(nodes: 1, async cluster =>
    {
        TestClient client = cluster.Connect();

        (await client.CallAsync("COMMAND INFO get")).ShouldBe(
            "[[get, :2, [readonly, fast], :1, :1, :1, [@read, @string, @fast], [], [[flags, [RO], "
            + "begin_search, [type, index, spec, [index, :1]], "
            + "find_keys, [type, range, spec, [lastkey, :0, keystep, :1, limit, :0]]]], []]]");
        long count = (await client.RequestAsync("COMMAND COUNT")).Integer;
        (await client.RequestAsync("COMMAND")).Items.Count.ShouldBe((int)count);
        (await client.RequestAsync("COMMAND DOCS")).Items.Count.ShouldBe(2 * (int)count);
    });

    [Fact]
    public void TIME_returns_the_wall_clock_time_of_the_node() => RespCluster.Run(nodes: 1, async cluster =>
    {
        RespReply time = await cluster.Connect().RequestAsync("TIME");

        long microseconds = (time.Items[0].Integer * 1_000_000) + time.Items[1].Integer;
        (microseconds / 1000).ShouldBe(cluster.Servers[0].Time.GetUtcNow().ToUnixTimeMilliseconds());
    });

    [Fact]
    public void INFO_does_not_count_removed_keys_as_expiring() => RespCluster.Run(nodes: 2, async cluster =>
    {
        TestClient client = cluster.Connect();
        for (int i = 0; i < 20; i++)
        {
            await client.PipelineAsync(
                $"SET a{i} x", $"SET b{i} x", $"DEL b{i}", $"HSET c{i} f x", $"HPEXPIRE c{i} 100 FIELDS 1 f");
        }

        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(2));

        (await ReadInfoAsync(client))["db0"].ShouldContain(",expires=0,");
    });

    [Fact]
    public void INFO_counts_commands_and_CONFIG_RESETSTAT_resets_the_counts() =>
        RespCluster.Run(nodes: 1, async cluster =>
        {
            TestClient client = cluster.Connect();
            await client.PipelineAsync(
                "SET a x", "SET b x EX 100", "SET c x EX 100", "SET d x PX 1", "PERSIST c", "GET a", "GET z", "INCR a");
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(2));

            Dictionary<string, string> info = await ReadInfoAsync(client);
            info["db0"].ShouldBe("keys=3,expires=1,avg_ttl=0");
            info["expired_keys"].ShouldBe("1");
            info["keyspace_hits"].ShouldBe("1");
            info["keyspace_misses"].ShouldBe("1");
            info["total_commands_processed"].ShouldBe("8");
            info["cmdstat_incr"].ShouldBe("calls=1,usec=0,usec_per_call=0.00,rejected_calls=0,failed_calls=1");
            info["maxmemory"].ShouldBe($"{cluster.Servers[0].Node.Statistics.BudgetBytes}");

            await client.CallAsync("CONFIG RESETSTAT");
            info = await ReadInfoAsync(client);
            info["keyspace_hits"].ShouldBe("0");
            info.ShouldNotContainKey("cmdstat_incr");
            cluster.Servers[0].Node.GetGroup("default").Statistics.Hits.ShouldBe(1, "metrics must not decrease");
        });

    [Fact]
    public void MEMORY_USAGE_and_OBJECT_describe_a_key_that_another_node_owns() => RespCluster.Run(3, async cluster =>
    {
        TestClient client = cluster.Connect();
        string key = cluster.KeyOwnedBy(1);
        await client.CallAsync("SET", key, new byte[1000]);

        (await client.RequestAsync("MEMORY", "USAGE", key)).Integer.ShouldBeInRange(1001, 1100);
        (await client.PipelineAsync($"OBJECT ENCODING {key}", $"OBJECT REFCOUNT {key}")).ShouldBe(["raw", ":1"]);
        (await cluster.Connect(1).CallAsync("MEMORY STATS")).ShouldContain("keys.count, :1,");
    });

    private static async Task<Dictionary<string, string>> ReadInfoAsync(TestClient client) =>
        (await client.CallAsync("INFO all")).Split("\r\n")
        .Select(line => line.Split(':', 2))
        .Where(parts => parts.Length == 2)
        .ToDictionary(parts => parts[0], parts => parts[1]);
}
