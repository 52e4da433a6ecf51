namespace Pinyon.Resp.Tests.Commands;

// The expected replies are those of Redis 7.0, except for the order of members.
public sealed class SetCommandTests
{
    [Fact]
    public void Set_members_can_be_added_and_moved_and_removed() => Transcript.ExpectEverywhere("""
        SADD a x y x z => :3
        SMISMEMBER a x w => [:1, :0]
        SET text 1 => OK
        SMOVE a text x => -WRONGTYPE…
        SMOVE missing text x => :0
        SMOVE a a x => :1
        SMOVE a b x => :1
        SMOVE a b y => :1
        SMOVE a b y => :0
        SSCAN b 0 => [0, [x, y]]
        SPOP a -1 => -ERR value is out of range, must be positive
        SPOP a 0 => []
        SPOP a => z
        SPOP a => (nil)
        SREM b x y w => :2
        EXISTS a b => :0
        """);

    [Fact]
    public void Union_and_intersection_and_difference_work_on_sets_of_any_node() => Transcript.ExpectEverywhere("""
        SADD a p q r s => :4
        SADD b q r t => :3
        SADD c r q => :2
        SUNION a missing b => [p, q, r, s, t]
        SINTER a b => [q, r]
        SINTER a missing => []
        SDIFF a missing b => [p, s]
        SDIFF a a => []
        SET text 1 EX 100 => OK
        SINTER missing text => -WRONGTYPE…
        SUNIONSTORE text b c => :3
        TTL text => :-1
        SDIFFSTORE text text c => :1
        SMEMBERS text => [t]
        SINTERSTORE text text a => :0
        EXISTS text => :0
        """);

    [Fact]
    public void The_numkeys_argument_is_validated_inside_and_outside_a_transaction() => Transcript.ExpectEverywhere("""
        SADD a p q r => :3
        SADD b q r => :2
        SINTERCARD 2 a b => :2
        SINTERCARD 2 a b LIMIT 1 => :1
        SINTERCARD 1 a b => -ERR syntax error
        SINTERCARD 3 a b => -ERR Number of keys can't be greater than number of args
        COMMAND GETKEYS SINTERCARD 2 a b LIMIT 1 => [a, b]
        COMMAND GETKEYS SINTERCARD 3 a b => -ERR Invalid arguments specified for command
        MULTI => OK
        SINTERCARD 0 a => QUEUED
        SINTERCARD 1 a => QUEUED
        EXEC => [-ERR numkeys should be greater than 0, :3]
        """);

    [Fact]
    [Trait("Tier", "integration")]
    public void SRANDMEMBER_returns_distinct_members_unless_the_count_is_negative() =>
        RespCluster.Run(3, async cluster =>
        {
            TestClient client = cluster.Connect();
            await client.CallAsync(["SADD", "s", .. Enumerable.Range(0, 3000).Select(i => $"member{i}")]);

            (await client.RequestAsync("SRANDMEMBER s 2000")).Items.DistinctBy(item => item.Text).Count()
                .ShouldBe(2000);
            (await client.RequestAsync("SRANDMEMBER s 5000")).Items.Count.ShouldBe(3000);
            (await client.RequestAsync("SRANDMEMBER s -5000")).Items.Count.ShouldBe(5000);
            (await client.CallAsync("SRANDMEMBER s -100001")).ShouldStartWith("-ERR value is out of range");
        });

    // The members are much longer than the owner's first estimate, so each SPOP is repeated with reserved memory.
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [Trait("Tier", "integration")]
    public void SPOP_returns_each_large_member_exactly_once(int owner) => RespCluster.Run(3, async cluster =>
    {
        string key = cluster.KeyOwnedBy(owner);
        string[] members = [.. "abcdef".Select(letter => new string(letter, 50_000))];
        TestClient client = cluster.Connect();
        await client.CallAsync(["SADD", key, .. members]);

        RespReply first = await client.RequestAsync("SPOP", key, "2");
        await client.PipelineAsync("MULTI", $"SPOP {key} 2", $"SPOP {key} 2");
        RespReply rest = await client.RequestAsync("EXEC");

        first.Items.Concat(rest.Items.SelectMany(reply => reply.Items)).Select(member => member.Text)
            .ShouldBe(members, ignoreOrder: true);
        (await client.CallAsync("EXISTS", key)).ShouldBe(":0");
    });

    [Fact]
    public void Changes_to_hashes_and_sets_publish_keyspace_events() => RespCluster.Run(1, async cluster =>
    {
        TestClient client = cluster.Connect();
        TestClient subscriber = cluster.Connect();
        await client.CallAsync("CONFIG SET notify-keyspace-events Kghs");
        await subscriber.CallAsync("SUBSCRIBE __keyspace@0__:k");

        await client.PipelineAsync(
            "HSET k a 1", "HSETNX k a 2", "HINCRBY k a 1", "HINCRBYFLOAT k a 1", "HDEL k x", "HDEL k a",
            "SADD k a", "SADD k a", "SMOVE k other a", "SUNIONSTORE k other", "SPOP k", "SINTERSTORE k missing");

        string[] expected =
            ["hset", "hincrby", "hincrbyfloat", "hdel", "del", "sadd", "srem", "del", "sunionstore", "spop", "del"];
        foreach (string name in expected) (await subscriber.ReadReplyAsync()).Items[2].Text.ShouldBe(name);
        (await subscriber.IsSilentAsync()).ShouldBeTrue();
    });
}
