using Pinyon.KeyEvents;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Scripting;

namespace Pinyon.Resp.Tests.Connections;

/// <summary>Tests that neither waiting work nor one of several tokens uses up a limit that clients share.</summary>
public sealed class FairShareTests
{
    private const RespPermissions ReadWrite = RespPermissions.Read | RespPermissions.Write;

    /// <summary>Lua code that cannot run at one owner, and so needs a permit.</summary>
    private const string Distributed = " redis.call('randomkey') ";

    /// <summary>Lua code that keeps its keys locked for 200 round trips.</summary>
    private const string Slow = Distributed + "for i = 1, 200 do redis.call('exists', KEYS[1]) end ";

    private static readonly TimeSpan Delay = TimeSpan.FromMilliseconds(5);

    [Theory]
    [InlineData(20, false)]
    [InlineData(20, true)]
    [InlineData(60, false)]
    public void Scripts_that_wait_for_an_undeclared_key_delay_no_other_script(int count, bool isInExec) => Run(
        tokenCount: 1,
        async cluster =>
        {
            string key = cluster.KeyOwnedBy(1);
            string[] commands = isInExec
                ? ["MULTI", "EVAL return(1) 0", $"INCR {key}", "EXEC"]
                : [$"EVAL return(redis.call('incr','{key}')) 0"];
            (await LogInAsync(cluster, 0)).Send("EVAL", "redis.call('set', KEYS[1], 0)" + Slow, 1, key);
            await cluster.Virtual.AdvanceAsync(20 * Delay);
            List<Task<string[]>> waiting = [];
            for (int i = 0; i < count; i++) waiting.Add((await LogInAsync(cluster, 0)).PipelineAsync(commands));
            await cluster.Virtual.AdvanceAsync(40 * Delay);

            await ExpectPromptScriptAsync(cluster, token: 0);

            (await Task.WhenAll(waiting)).Select(replies => replies[^1]).ShouldAllBe(reply => reply[0] != '-');
            await (await LogInAsync(cluster, 0)).ExpectAsync($"GET {key} => {count}");
            cluster.Servers[0].Features.GetRequired<ScriptEngine>().Permits.UsedBytes.ShouldBe(0);
        });

    [Fact]
    public void One_token_cannot_take_all_script_permits() => Run(tokenCount: 2, async cluster =>
    {
        // With a shorter round trip, the scripts never wait for long enough to give their permits back.
        cluster.Virtual.Delay(cluster.Virtual.Nodes[0], TimeSpan.Zero);
        for (int i = 0; i < 20; i++)
        {
            (await LogInAsync(cluster, 0)).Send("EVAL", Slow, 1, cluster.KeyOwnedBy(1, $"k{i}-"));
        }

        await cluster.Virtual.AdvanceAsync(40 * Delay);

        await ExpectPromptScriptAsync(cluster, token: 1);
    });

    [Fact]
    public void One_token_cannot_take_all_script_memory() => Run(tokenCount: 2, async cluster =>
    {
        const string Hoard = "local t = {} for i = 1, 65 do t[i] = ('x'):rep(1e5) end" + Slow;
        (await LogInAsync(cluster, 0)).Send("EVAL", Hoard, 1, cluster.KeyOwnedBy(1));
        await cluster.Virtual.AdvanceAsync(40 * Delay);

        await (await LogInAsync(cluster, 1)).ExpectAsync("EVAL return#('x'):rep(1.8e6) 0 => :1800000");
    });

    [Theory]
    [InlineData("SCRIPT LOAD")]
    [InlineData("EVAL")]
    public void One_token_cannot_evict_the_scripts_of_another_from_any_node(string command) => Run(
        tokenCount: 2,
        async cluster =>
        {
            TestClient greedy = await LogInAsync(cluster, 0);
            TestClient other = await LogInAsync(cluster, 1);
            await greedy.CallAsync("SCRIPT", "LOAD", "return 7");
            string sha = await other.CallAsync("SCRIPT", "LOAD", "return 7");

            for (int i = 0; i < 80; i++)
            {
                string source = $"--{i}{new string('x', 40_000)}";
                if (command is "EVAL") await greedy.CallAsync("EVAL", source, 1, cluster.KeyOwnedBy(1));
                else await greedy.CallAsync("SCRIPT", "LOAD", source);
            }

            cluster.Servers.ShouldAllBe(server => HasScript(server, sha));
            await other.ExpectAsync($"EVALSHA {sha} 0 => :7");
        });

    [Theory]
    [InlineData(1, 128)]
    [InlineData(2, 64)]
    public void Only_a_single_token_can_subscribe_to_all_patterns(int tokenCount, int expected) => Run(
        tokenCount,
        async cluster =>
        {
            TestClient greedy = await LogInAsync(cluster, 0);
            string[] commands = [.. Enumerable.Range(0, 130).Select(i => $"PSUBSCRIBE {i:D512}")];

            (await greedy.PipelineAsync(commands)).Count(reply => reply[0] != '-').ShouldBe(expected);

            await (await LogInAsync(cluster, tokenCount - 1))
                .ExpectAsync(tokenCount == 1 ? "PSUBSCRIBE a* => -ERR…" : "PSUBSCRIBE a* => [psubscribe, a*, :1]");
            await greedy.PipelineAsync([.. commands.Select(each => each.Replace("PSUB", "PUNSUB"))]);
            (await greedy.PipelineAsync(commands)).Count(reply => reply[0] != '-').ShouldBe(expected);
        });

    [Fact]
    public void Few_patterns_may_search_the_whole_name_of_every_channel() => Run(tokenCount: 1, async cluster =>
    {
        string[] commands = [.. Enumerable.Range(0, 1100).Select(i => $"PSUBSCRIBE *{i}*")];

        (await (await LogInAsync(cluster, 0)).PipelineAsync(commands)).Count(reply => reply[0] != '-').ShouldBe(1024);
    });

    [Fact]
    public void One_token_cannot_take_all_subscription_memory() => Run(tokenCount: 2, async cluster =>
    {
        TestClient greedy = await LogInAsync(cluster, 0);
        string[] commands = [.. Enumerable.Range(0, 1000).Select(i => $"SUBSCRIBE {i:D4096}")];
        (await greedy.PipelineAsync(commands))[^1].ShouldStartWith("-OOM");

        (await (await LogInAsync(cluster, 1)).CallAsync(commands[0])).ShouldStartWith("[subscribe");
    });

    [Fact]
    public void One_token_cannot_take_all_tracking_prefixes() => Run(tokenCount: 2, async cluster =>
    {
        TestClient greedy = await LogInAsync(cluster, 0);
        string[] commands =
            [.. Enumerable.Range(0, KeyWatcher.MaxPrefixes).Select(i => $"CLIENT TRACKING ON BCAST PREFIX {i:D3}")];
        await greedy.PipelineAsync(commands);

        await (await LogInAsync(cluster, 1)).ExpectAsync("CLIENT TRACKING ON BCAST PREFIX a => OK");
        await greedy.ExpectAsync("CLIENT TRACKING OFF => OK\nCLIENT TRACKING ON BCAST PREFIX b => OK");
    });

    [Fact]
    public void One_token_cannot_take_all_memory_for_large_replies() => Run(tokenCount: 2, async cluster =>
    {
        TestClient other = await LogInAsync(cluster, 1);
        await other.CallAsync("SET", "large", new byte[500_000]);
        for (int i = 0; i < 10; i++)
        {
            TestClient greedy = await LogInAsync(cluster, 0);
            greedy.IsReading = false;
            greedy.Send("GETRANGE large 0 -1");
        }

        await cluster.Virtual.AdvanceAsync(40 * Delay);
        other.Send("GETRANGE large 0 -1");

        (await other.IsSilentAsync()).ShouldBeFalse();
    });

    [Fact]
    public void One_token_cannot_take_all_connections() => RespCluster.Run(
        1,
        async cluster =>
        {
            TestClient[] greedy = [cluster.Connect(), cluster.Connect(), cluster.Connect(), cluster.Connect()];
            foreach (TestClient client in greedy[..2]) await client.ExpectAsync("AUTH t0 => OK\nAUTH t0 => OK");
            foreach (TestClient client in greedy[2..]) await client.ExpectAsync("AUTH t0 => -ERR max number…");

            await cluster.Connect().ExpectAsync("AUTH t1 => OK");
            await greedy[0].CallAsync("RESET");
            await greedy[3].ExpectAsync("AUTH t0 => OK");
        },
        options: new RespOptions { MaxConnections = 4, Authenticator = CreateTokens(2) });

    private static bool HasScript(RespServer server, string sha) =>
        server.Features.GetRequired<ScriptExchange>().Cache.Find(new CacheKey(sha).Bytes.Span) is not null;

    private static async Task ExpectPromptScriptAsync(RespCluster cluster, int token)
    {
        TestClient client = await LogInAsync(cluster, token);
        client.Send("EVAL", Distributed + "return 1", 0);
        (await client.IsSilentAsync(20 * Delay)).ShouldBeFalse();
        (await client.ReadAsync()).ShouldBe(":1");
    }

    private static async Task<TestClient> LogInAsync(RespCluster cluster, int token)
    {
        TestClient client = cluster.Connect();
        await client.ExpectAsync($"AUTH t{token} => OK");
        return client;
    }

    private static TestTokens CreateTokens(int count) =>
        Enumerable.Range(0, count).Aggregate(new TestTokens(), (tokens, i) => tokens.Add($"t{i}", ReadWrite));

    private static void Run(int tokenCount, Func<RespCluster, Task> test) => RespCluster.Run(
        2,
        cluster =>
        {
            foreach (var node in cluster.Virtual.Nodes) cluster.Virtual.Delay(node, Delay);
            return test(cluster);
        },
        options: new RespOptions
        {
            BufferBytes = 8 << 20,
            ScriptTimeout = TimeSpan.FromMinutes(1),
            Authenticator = CreateTokens(tokenCount),
        });
}
