using System.Globalization;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Commands;

public sealed class ScanCommandTests
{
    private static readonly string[] Keys = [.. Enumerable.Range(0, 1500).Select(number => $"key:{number}")];

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_SCAN_continued_through_different_nodes_lists_every_key_once(bool isNodeDown) => RespCluster.Run(
        3,
        async cluster =>
        {
            TestClient[] clients = [cluster.Connect(0), cluster.Connect(2)];
            await FillAsync(clients[0]);
            if (isNodeDown) cluster.Virtual.Partition(cluster.Virtual.Nodes[1]);

            // The count makes the nodes notice the failure. A scan during which slots move may repeat keys.
            (await clients[0].RequestAsync("DBSIZE")).Integer.ShouldBe(Keys.Length);

            List<string> listed = [];
            long cursor = 0;
            int pages = 0;
            do
            {
                RespReply reply = await clients[pages++ % 2].RequestAsync("SCAN", cursor, "TYPE", "string");
                cursor = long.Parse(reply.Items[0].Text, CultureInfo.InvariantCulture);
                cursor.ShouldBeLessThan(1L << 53);
                listed.AddRange(reply.Items[1].Items.Select(key => key.Text));
            }
            while (cursor != 0);

            pages.ShouldBeGreaterThan(3);
            listed.Order(StringComparer.Ordinal).ShouldBe(Keys.Order(StringComparer.Ordinal));
        },
        pinyon => pinyon.AddGroup(PinyonNodeOptions.DefaultGroup, group => group.ReplicaCount = 1));

    [Theory]
    [InlineData("SET {0} v", "SCAN")]
    [InlineData("HSET moving {0} v", "HSCAN moving")]
    [InlineData("SADD moving {0}", "SSCAN moving")]
    [InlineData("ZADD moving 1 {0}", "ZSCAN moving")]
    [Trait("Tier", "integration")]
    public void A_scan_misses_nothing_while_nodes_are_replaced(string add, string scan) => RespCluster.Run(
        3,
        async cluster =>
        {
            TestClient client = cluster.Connect();
            await client.PipelineAsync([.. Keys.Select(key => add.Replace("{0}", key, StringComparison.Ordinal))]);

            List<string> listed = [];
            string cursor = "0";
            for (int page = 0; page == 0 || cursor != "0"; page++)
            {
                RespReply reply = await client.RequestAsync($"{scan} {cursor} COUNT 300");
                cursor = reply.Items[0].Text;
                listed.AddRange(reply.Items[1].Items.Select(item => item.Text));
                if (page > 2) continue;

                await cluster.Virtual.StopAsync(cluster.Virtual.GetOwner("moving"));
                client = cluster.Connect(await cluster.AddAsync());
            }

            Keys.Except(listed).ShouldBeEmpty();
        });

    [Theory]
    [InlineData("DBSIZE", false)]
    [InlineData("KEYS *", false)]
    [InlineData("GET {0}", false)]
    [InlineData("HGETALL {0}", false)]
    [InlineData("SET {0} v", true)]
    public void A_timeout_error_warns_of_an_unknown_outcome_only_for_writes(string command, bool isWrite) =>
        RespCluster.Run(
            2,
            async cluster =>
            {
                string key = cluster.KeyOwnedBy(1);
                cluster.Virtual.Delay(cluster.Virtual.Nodes[1], TimeSpan.FromSeconds(2));

                string reply = await cluster.Connect().CallAsync(command.Replace("{0}", key, StringComparison.Ordinal));

                reply.ShouldStartWith("-ERR The command timed out.");
                reply.Contains("may have been applied", StringComparison.Ordinal).ShouldBe(isWrite);
            });

    [Fact]
    public void SCAN_of_a_small_database_finishes_in_one_call() => Transcript.ExpectEverywhere("""
        MSET a 1 b 2 c 3 d 4 => OK
        SCAN 0 MATCH [c] => [0, [c]]
        SCAN 0 TYPE list => [0, []]
        SCAN 0 TYPE unknown => [0, []]
        SCAN 18446744073709551616 => -ERR invalid cursor
        SCAN x COUNT 0 => -ERR invalid cursor
        SCAN 0 COUNT 0 => -ERR syntax error
        SCAN 0 COUNT x => -ERR value is not an integer or out of range
        SCAN 0 MATCH => -ERR syntax error
        """);

    [Fact]
    public void KEYS_matches_unusual_character_ranges_as_Redis_does() => Transcript.ExpectEverywhere("""
        MSET - 1 ^ 2 b 3 => OK
        KEYS [a-] => [^]
        KEYS [\a-c] => [-]
        """);

    [Fact]
    public void KEYS_refuses_an_oversized_result_or_an_overlong_pattern() => RespCluster.Run(
        3,
        async cluster =>
        {
            TestClient client = cluster.Connect();
            await FillAsync(client);
            (await client.RequestAsync("KEYS key:1??")).Items.Count.ShouldBe(100);
            (await client.CallAsync("KEYS *")).ShouldEndWith("Use SCAN.");
            (await client.CallAsync("KEYS", new string('?', 513))).ShouldStartWith("-ERR a pattern can have at most");
        },
        options: new RespOptions { BufferBytes = 64 << 10 });

    [Fact]
    public void RANDOMKEY_returns_keys_from_every_node_of_the_cluster() => RespCluster.Run(3, async cluster =>
    {
        TestClient client = cluster.Connect();
        await FillAsync(client);
        string[] keys = await client.PipelineAsync([.. Enumerable.Repeat("RANDOMKEY", 100)]);

        keys.ShouldBeSubsetOf(Keys);
        keys.Select(key => cluster.Virtual.GetOwner(key)).Distinct().Count().ShouldBe(3);
    });

    private static async Task FillAsync(TestClient client) =>
        (await client.PipelineAsync([.. Keys.Select(key => $"SET {key} v")])).ShouldAllBe(reply => reply == "OK");
}
