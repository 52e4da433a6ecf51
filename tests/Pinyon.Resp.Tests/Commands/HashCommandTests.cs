namespace Pinyon.Resp.Tests.Commands;

// The expected replies are those of Redis 7.0.
public sealed class HashCommandTests
{
    [Fact]
    public void Hash_fields_can_be_set_and_read_and_removed() => Transcript.ExpectEverywhere("""
        HSET h a 1 b 2 a 3 => :2
        HSET h a 1 b => -ERR wrong number of arguments for 'hset' command
        HMSET h c "" => OK
        HSETNX h a 9 => :0
        HSETNX h d four => :1
        HMGET h a x c => [3, (nil), ]
        HGET missing a => (nil)
        HSTRLEN h d => :4
        HEXISTS h c => :1
        HKEYS h => [a, b, c, d]
        HSCAN h 0 MATCH [ad] => [0, [a, 3, d, four]]
        HSCAN h 0 NOVALUES MATCH [ad] => [0, [a, d]]
        HSCAN h 0 TYPE hash => -ERR syntax error
        HSCAN missing 0 COUNT 0 => [0, []]
        HDEL h a a c x => :2
        HVALS h => [2, four]
        HGETALL h => [b, 2, d, four]
        HDEL h b => :1
        HRANDFIELD h -2 WITHVALUES => [d, four, d, four]
        HELLO 3 => {…
        HRANDFIELD h 2 WITHVALUES => [[d, four]]
        HGETALL h => {d: four}
        HDEL h d => :1
        EXISTS h => :0
        """);

    [Fact]
    public void Increments_change_only_numeric_fields_and_keep_the_expiration() => Transcript.ExpectEverywhere("""
        HINCRBY h n 9223372036854775806 => :9223372036854775806
        PEXPIREAT h 9999999999123 => :1
        HINCRBY h n 2 => -ERR increment or decrement would overflow
        HINCRBYFLOAT h f 0.1 => 0.1
        HINCRBYFLOAT h f 0.2 => 0.3
        HINCRBY h f 1 => -ERR hash value is not an integer
        HINCRBYFLOAT other f inf => -ERR value is NaN or Infinity
        EXISTS other => :0
        PEXPIRETIME h => :9999999999123
        """);

    [Fact]
    public void A_hash_is_a_single_key_that_commands_for_other_types_reject() => Transcript.ExpectEverywhere("""
        HSET h a 1 => :1
        SET s 1 => OK
        HSET s a 1 => -WRONGTYPE…
        GET h => -WRONGTYPE…
        APPEND h x => -WRONGTYPE…
        INCR h => -WRONGTYPE…
        SADD h a => -WRONGTYPE…
        MGET h s => [(nil), 1]
        COPY h copy => :1
        HSET copy b 2 => :1
        RENAME h s => OK
        TYPE s => hash
        HGETALL s => [a, 1]
        SET s 1 => OK
        TYPE s => string
        HLEN copy => :2
        """);

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public void Reads_of_a_large_hash_reserve_memory_only_for_large_replies(int owner) =>
        RespCluster.Run(3, async cluster =>
        {
            string key = cluster.KeyOwnedBy(owner);
            string large = new('x', 300_000);
            TestClient client = cluster.Connect();
            await client.CallAsync(["HSET", key, "large", large, .. Enumerable.Range(0, 20_000).Select(i => $"f{i}")]);
            using (cluster.Servers[0].ValueMemory.ReserveNow(long.MaxValue / 2).ShouldNotBeNull())
            {
                (await client.CallAsync("HGET", key, "f10")).ShouldBe("f11");
            }

            client.IsReading = false;
            client.Send("HGET", key, "large");
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(0.1));
            client.Session.Memory.ValueBytes.ShouldBeGreaterThan(large.Length);
            client.IsReading = true;
            (await client.ReadAsync()).ShouldBe(large);
            (await client.RequestAsync("HGETALL", key)).Items.Count.ShouldBe(20_002);
        });

    [Fact]
    [Trait("Tier", "integration")]
    public void HSCAN_returns_all_stable_fields_while_others_are_added_and_removed() =>
        RespCluster.Run(3, async cluster =>
        {
            TestClient client = cluster.Connect();
            string[] fields = [.. Enumerable.Range(0, 3000).Select(i => $"field{i}")];
            await client.CallAsync(["HSET", "h", .. fields.SelectMany(field => new[] { field, "value" })]);

            HashSet<string> found = [];
            string cursor = "0";
            int pages = 0;
            do
            {
                RespReply page = await client.RequestAsync("HSCAN", "h", cursor, "MATCH", "field*");
                cursor = page.Items[0].Text;
                found.UnionWith(page.Items[1].Items.Chunk(2).Select(pair => pair[0].Text));
                string change = pages++ % 2 == 0 ? "HSET" : "HDEL";
                await client.CallAsync([change, "h", .. Enumerable.Range(0, 2000).Select(i => $"extra{i}")]);
            }
            while (cursor != "0");

            pages.ShouldBeGreaterThan(2);
            found.SetEquals(fields).ShouldBeTrue();
        });
}
