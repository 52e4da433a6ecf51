using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Commands;

public sealed class ConfigCommandTests
{
    private const string Failed = "-ERR CONFIG SET failed (possibly related to argument";

    [Theory]
    [InlineData("CONFIG GET DATABASES databases", "[databases, 16]")]
    [InlineData("CONFIG GET slowlog*", "[slowlog-log-slower-than, 10000, slowlog-max-len, 128]")]
    [InlineData("CONFIG GET nothing", "[]")]
    [InlineData("CONFIG GET maxmemory-policy", "[maxmemory-policy, allkeys-lfu]")]
    [InlineData("CONFIG SET appendonly no", "OK")]
    [InlineData("CONFIG SET a 1", "-ERR Unknown option or number of arguments for CONFIG SET - 'a'")]
    [InlineData("CONFIG SET timeout 0 save", "-ERR syntax error")]
    [InlineData("CONFIG SET timeout 0 timeout 0", $"{Failed} 'timeout') - duplicate parameter")]
    [InlineData(
        "CONFIG SET maxmemory 1",
        $"{Failed} 'maxmemory') - can't set immutable config; restart the node with --memory to change it")]
    [InlineData(
        "CONFIG SET slowlog-max-len 513",
        $"{Failed} 'slowlog-max-len') - argument must be between 0 and 512 inclusive")]
    public void CONFIG_subcommands_return_the_expected_replies(string command, string expected) =>
        RespCluster.Run(nodes: 1, async cluster => (await cluster.Connect().CallAsync(command)).ShouldBe(expected));

    [Fact]
    public void CONFIG_SET_applies_all_of_its_parameters_or_none() => RespCluster.Run(nodes: 1, async cluster =>
    {
        TestClient client = cluster.Connect();

        (await client.CallAsync("CONFIG SET lua-time-limit 7 slowlog-max-len 9")).ShouldBe("OK");
        (await client.CallAsync("CONFIG SET lua-time-limit 8 slowlog-max-len x")).ShouldStartWith(Failed);

        (await client.CallAsync("CONFIG GET lua* slowlog-max-len")).ShouldBe("[slowlog-max-len, 9, lua-time-limit, 7]");
    });

    [Fact]
    public void A_read_write_token_can_configure_only_cluster_wide_keyspace_notifications()
    {
        TestTokens tokens = new TestTokens().Add("app", RespPermissions.Read | RespPermissions.Write);
        RespCluster.Run(nodes: 2, options: new RespOptions { Authenticator = tokens }, test: async cluster =>
        {
            string[] replies = await cluster.Connect(0).PipelineAsync(
                "AUTH app", "CONFIG SET notify-keyspace-events Egx", "CONFIG SET notify-keyspace-events Q",
                "CONFIG SET tracking-table-max-keys 1");

            replies[1].ShouldBe("OK");
            replies[2].ShouldStartWith(Failed);
            replies[3].ShouldStartWith("-NOPERM");
            (await cluster.Connect(1).PipelineAsync("AUTH app", "CONFIG GET notify-keyspace-events"))
                .ShouldBe(["OK", "[notify-keyspace-events, gxE]"]);
        });
    }

    [Fact]
    public void CONFIG_rejects_too_many_patterns_and_oversized_values() => RespCluster.Run(nodes: 1, async cluster =>
    {
        TestClient client = cluster.Connect();

        (await client.CallAsync(["CONFIG", "GET", .. Enumerable.Repeat("*", 257)])).ShouldEndWith("256 patterns");
        (await client.CallAsync("CONFIG", "SET", "save", new byte[129])).ShouldEndWith("at most 128 bytes");
    });

    [Fact]
    public void A_single_group_token_allows_a_handshake_but_no_statistics_or_admin_commands()
    {
        TestTokens tokens = new TestTokens().Add("app", RespPermissions.Read | RespPermissions.Write, "default");
        RespCluster.Run(nodes: 1, options: new RespOptions { Authenticator = tokens }, test: async cluster =>
        {
            TestClient client = cluster.Connect();

            string[] handshake = await client.PipelineAsync(
                "HELLO 3 AUTH default app", "CLIENT SETNAME web", "CLIENT SETINFO lib-name jay", "CLIENT ID",
                "CONFIG GET databases", "COMMAND", "ROLE", "TIME", "INFO all");
            string[] refused = await client.PipelineAsync(
                "CONFIG SET slowlog-max-len 1", "CONFIG RESETSTAT", "CLIENT LIST", "CLIENT KILL ID 9", "SLOWLOG GET",
                "LATENCY LATEST", "MEMORY STATS");

            handshake.ShouldAllBe(reply => !reply.StartsWith('-'));
            handshake[^1].ShouldContain("maxmemory_policy:");
            handshake[^1].ShouldNotMatch("used_memory|connected_clients|keyspace_hits|cmdstat_");
            refused.ShouldAllBe(reply => reply.StartsWith("-NOPERM", StringComparison.Ordinal));
        });
    }
}
