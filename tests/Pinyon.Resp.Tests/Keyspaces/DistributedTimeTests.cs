namespace Pinyon.Resp.Tests.Keyspaces;

/// <summary>Tests that no key expires in a script or EXEC that runs as several calls.</summary>
public sealed class DistributedTimeTests
{
    /// <summary>Lua code that takes a few milliseconds of virtual time, because a long script pauses.</summary>
    private const string Pause = "for i = 1, 6e6 do end";

    [Theory]
    [InlineData(1, 0)]
    [InlineData(3, 0)]
    [InlineData(3, 2)]
    public void Keys_do_not_expire_in_the_middle_of_a_script(int nodes, int declared) => Run(nodes, async cluster =>
    {
        const string Script = $$"""
            local keys = #KEYS > 0 and KEYS or ARGV
            redis.call('set', keys[1], 1, 'px', 1)
            redis.call('rpush', keys[2], 'a')
            redis.call('pexpire', keys[2], 1)
            {{Pause}}
            return {redis.call('incr', keys[1]), redis.call('rpush', keys[2], 'b'), redis.call('pttl', keys[2])}
            """;
        string a = cluster.KeyOwnedBy(0, "a");
        string b = cluster.KeyOwnedBy(nodes - 1, "b");

        string reply = await CallBesideReaderAsync(cluster, cluster.Connect(), a, b, "EVAL", Script, declared, a, b);

        reply.ShouldBe("*3 :2 :2 :1");
    });

    [Theory]
    [InlineData(1, "DBSIZE", "")]
    [InlineData(1, "SELECT 0", "+OK")]
    [InlineData(1, "EVAL return(redis.call('pttl',KEYS[1])) 1 <b>", ":1")]
    [InlineData(3, "EVAL return(redis.call('pttl',KEYS[1])) 1 <b>", ":1")]
    [InlineData(3, "EVAL return(redis.call('pttl',ARGV[1])) 0 <b>", ":1")]
    [InlineData(3, "MGET <a> <b>", "*2 $1 1 $1 1")]
    [InlineData(3, "EXISTS <a> <b>", ":2")]
    [InlineData(3, "MSETNX <a> 5 <b> 5", ":0")]
    [InlineData(3, "COPY <b> copy DB 1", ":1")]
    public void Keys_do_not_expire_in_the_middle_of_an_EXEC_that_runs_in_several_parts(
        int nodes, string command, string expected) =>
        Run(nodes, async cluster =>
        {
            string a = cluster.KeyOwnedBy(0, "a");
            string b = cluster.KeyOwnedBy(nodes - 1, "b");
            TestClient client = cluster.Connect();
            await client.PipelineAsync("MULTI", $"SET {a} 1 PX 1", $"SET {b} 1 PX 1");
            await client.CallAsync("EVAL", Pause, 0);
            command = command.Replace("<a>", a, StringComparison.Ordinal).Replace("<b>", b, StringComparison.Ordinal);
            await client.PipelineAsync(command, $"INCR {a}", $"INCR {b}", $"PTTL {b}");

            (await CallBesideReaderAsync(cluster, client, a, b, "EXEC")).ShouldEndWith($"{expected} :2 :2 :1");
        });

    [Fact]
    public void A_field_that_expires_while_its_hash_is_renamed_keeps_its_time_to_live() => Run(3, async cluster =>
    {
        const string Script = $$"""
            redis.call('hlen', KEYS[1])
            {{Pause}}
            redis.call('rename', KEYS[1], ARGV[1])
            return redis.call('hincrby', ARGV[1], 'f', 1)
            """;
        string source = cluster.KeyOwnedBy(1, "a");
        string target = cluster.KeyOwnedBy(2, "b");
        TestClient client = cluster.Connect();
        await client.PipelineAsync($"HSET {source} f 1 other 1", $"HPEXPIRE {source} 1 FIELDS 1 f");

        (await client.CallAsync("EVAL", Script, 1, source, target)).ShouldBe(":2");

        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(1));
        await client.ExpectAsync($"HKEYS {target} => [other]");
    });

    [Fact]
    public void An_EXEC_that_waits_for_a_slow_client_does_not_delay_key_expiration() => Run(2, async cluster =>
    {
        string a = cluster.KeyOwnedBy(0, "a");
        string b = cluster.KeyOwnedBy(1, "b");
        TestClient client = cluster.Connect();
        TestClient other = cluster.Connect(1);
        await other.CallAsync("SET", b, 1, "PX", 100);
        await other.CallAsync("SET", cluster.KeyOwnedBy(1, "c"), 1, "PX", 200);
        await other.CallAsync("SET", cluster.KeyOwnedBy(1, "d"), 1, "PX", 200);
        await client.CallAsync("SET", a, new string('x', 300_000));
        await client.PipelineAsync("MULTI", $"INCR {b}", $"GET {a}", $"EXISTS {a} {b}", $"INCR {b}");

        client.IsReading = false;
        client.Send("EXEC");
        await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(2));
        (await CountExpiredAsync(other)).ShouldBe(3);

        client.IsReading = true;
        (await client.ReadReplyAsync()).Raw[^8..].ShouldBe(":2\r\n:3\r\n");
    });

    private static void Run(int nodes, Func<RespCluster, Task> test) => RespCluster.Run(nodes, test);

    private static async Task<int> CountExpiredAsync(TestClient client) =>
        int.Parse((await client.RequestAsync("INFO", "stats")).Text.Split("expired_keys:")[1].Split("\r\n")[0]);

    // Runs a command while another client reads two keys, and checks that both keys are gone afterwards.
    private static async Task<string> CallBesideReaderAsync(
        RespCluster cluster, TestClient client, string a, string b, params object[] command)
    {
        TestClient reader = cluster.Connect();
        Task<RespReply> reply = client.RequestAsync(command);
        while (!reply.IsCompleted)
        {
            await reader.CallAsync("MGET", a, b);
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(1));
        }

        (await client.CallAsync("EXISTS", a, b)).ShouldBe(":0");
        return (await reply).Raw.ReplaceLineEndings(" ").TrimEnd();
    }
}
