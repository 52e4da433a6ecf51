using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Commands;

// The expected replies are those of Redis 7.0.
public sealed class KeyCommandTests
{
    [Fact]
    public void Keys_are_counted_and_renamed_and_copied_whichever_node_owns_them() => Transcript.ExpectEverywhere("""
        MSET a 1 b 2 c 3 => OK
        EXISTS a a b x => :3
        TOUCH a x c => :2
        TYPE a => string
        TYPE x => none
        RENAME x a => -ERR no such key
        RENAME a a => OK
        RENAMENX a a => :0
        RENAMENX a b => :0
        PEXPIREAT a 9999999999123 => :1
        RENAME a b => OK
        RENAMENX b d => :1
        COPY d c => :0
        COPY d c REPLACE => :1
        COPY d d => -ERR source and destination objects are the same
        COPY d e FOO => -ERR syntax error
        MGET a b c d => [(nil), (nil), 1, 1]
        PEXPIRETIME c => :9999999999123
        DEL a c c => :1
        UNLINK d => :1
        DBSIZE => :0
        """);

    [Fact]
    public void COPY_to_another_database_writes_only_to_the_target_database() => Transcript.ExpectEverywhere("""
        SET a 1 EX 100 => OK
        COPY a a DB 0 => -ERR source and destination objects are the same
        COPY a a DB 16 => -ERR DB index is out of range
        COPY a a DB x => -ERR value is not an integer or out of range
        COPY x b DB 3 => :0
        COPY a b DB 3 => :1
        COPY a b DB 3 => :0
        APPEND a 2 => :2
        COPY a b REPLACE DB 3 => :1
        EXISTS b => :0
        SELECT 3 => OK
        GET b => 12
        TTL b => :100
        FLUSHDB SYNC => OK
        SET c 1 => OK
        DBSIZE => :1
        SELECT 0 => OK
        DBSIZE => :1
        FLUSHALL NOW => -ERR syntax error
        FLUSHALL => OK
        FUNCTION FLUSH => OK
        FUNCTION flush SYNC x => -ERR unknown subcommand or wrong number of arguments for 'flush'. Try FUNCTION HELP.
        DBSIZE => :0
        SELECT 3 => OK
        RANDOMKEY => (nil)
        """);

    [Fact]
    public void COPY_to_a_database_that_the_token_does_not_cover_is_refused() => RespCluster.Run(
        1,
        cluster => cluster.Connect().ExpectAsync("""
            AUTH limited => OK
            SET a 1 => OK
            COPY a a DB 1 => -NOPERM…
            FLUSHALL => -NOPERM…
            """),
        options: new RespOptions
        {
            Authenticator = new TestTokens().Add("limited", RespPermissions.Read | RespPermissions.Write, "default"),
        });

    [Fact]
    public void EXPIRE_handles_conditions_and_extreme_times_as_Redis_does() => Transcript.ExpectEverywhere("""
        EXPIRE a 10 => :0
        TTL a => :-2
        SET a 1 => OK
        EXPIRETIME a => :-1
        EXPIRE a 100 XX => :0
        EXPIRE a 100 GT => :0
        EXPIRE a 300 LT => :1
        EXPIRE a 100 NX => :0
        EXPIRE a 400 LT XX => :0
        PEXPIREAT a 9999999999499 GT => :1
        PEXPIREAT a 9999999999499 GT => :0
        EXPIRETIME a => :9999999999
        PEXPIREAT a 9223372036854770000 => :1
        PEXPIRETIME a => :9223372036854770000
        EXPIRE a 9223370399119966 => -ERR invalid expire time in 'expire' command
        EXPIREAT a -9223372036854776 => -ERR invalid expire time in 'expireat' command
        EXPIRE a 1 NX GT => -ERR NX and XX, GT or LT options at the same time are not compatible
        EXPIRE a 1 LT GT => -ERR GT and LT options at the same time are not compatible
        EXPIRE a 1 ab => -ERR Unsupported option ab
        PERSIST a => :1
        PERSIST a => :0
        PEXPIRE a 0 => :1
        EXISTS a => :0
        """);

    [Fact]
    public void PEXPIRETIME_later_returns_the_exact_time_set_through_another_node() =>
        RespCluster.Run(3, async cluster =>
        {
            string key = cluster.KeyOwnedBy(2);
            long date = cluster.Virtual.Time.GetUtcNow().ToUnixTimeMilliseconds() + 10_123;
            cluster.Virtual.Delay(cluster.Virtual.Nodes[2], TimeSpan.FromMilliseconds(7));
            await cluster.Connect(0).ExpectAsync($"SET {key} v PXAT {date} => OK");
            await cluster.Virtual.AdvanceAsync(TimeSpan.FromSeconds(9));
            await cluster.Connect(1).ExpectAsync($"PEXPIRETIME {key} => :{date}\nDBSIZE => :1");

            await cluster.Virtual.AdvanceAsync(TimeSpan.FromMilliseconds(1123));
            await cluster.Connect(1).ExpectAsync($"GET {key} => (nil)\nDBSIZE => :0");
        });

    [Fact]
    public void The_empty_key_works_like_any_other_key_through_every_node() => RespCluster.Run(
        3,
        async cluster =>
        {
            for (int node = 0; node < 3; node++)
            {
                await cluster.Connect(node).ExpectAsync("""
                    SET "" 1 => OK
                    SET a 0 => OK
                    INCR "" => :2
                    GET "" => 2
                    DBSIZE => :2
                    RENAME "" a => OK
                    COPY a "" => :1
                    MGET "" a => [2, 2]
                    DEL "" => :1
                    GET "" => (nil)
                    """);
            }

            await cluster.Connect().ExpectAsync("SET \"\" migrated => OK");
            (await cluster.Connect().RequestAsync("KEYS", "")).Items.Count.ShouldBe(1);
            (await cluster.Virtual.Nodes[0].GetGroup().ScanAllAsync().ToListAsync()).ShouldBe([new CacheKey("a")]);
            await cluster.AddAsync();
            foreach (var node in cluster.Virtual.Nodes.Take(3)) await cluster.Virtual.StopAsync(node);
            await cluster.Connect(3).ExpectAsync("GET \"\" => migrated");
        },
        pinyon => pinyon.AddGroup(PinyonNodeOptions.DefaultGroup, group => group.ReplicaCount = 1));

    [Fact]
    public void Binary_keys_are_stored_and_overlong_keys_are_refused() => RespCluster.Run(3, async cluster =>
    {
        TestClient client = cluster.Connect();
        byte[] key = [0, 0xFF, 13, 10, .. new byte[CacheKey.MaxLength - 4]];
        (await client.CallAsync("INCR", key)).ShouldBe(":1");
        (await client.RequestAsync("RANDOMKEY")).Bytes.ShouldBe(key);

        byte[] tooLong = [.. key, 0];
        (await client.CallAsync("RENAME", key, tooLong)).ShouldBe("-ERR a key can have at most 65535 bytes");
        (await client.CallAsync("WATCH", tooLong)).ShouldBe("-ERR a key can have at most 65535 bytes");
    });

    [Fact]
    public void Deleting_by_tag_or_prefix_invalidates_keys_on_every_node() => Transcript.ExpectEverywhere("""
        PINYON.SET a 1 EX 100 TAGS red blue red => OK
        PINYON.SET a 2 NX TAGS green => (nil)
        PINYON.SET a 2 EX 100 TAGS => -ERR syntax error
        PINYON.SET a 2 TAGS "" => -ERR a tag must be…
        PINYON.TAG a 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 => -ERR an entry can have at most 16 tags
        MSET b 2 c 3 user:1 4 user:2 5 => OK
        PINYON.TAG b green => :1
        PINYON.TAG x green => :0
        INCR a => :2
        RENAME a d => OK
        PINYON.TAGS d => [red, blue]
        TTL d => :100
        PINYON.DELTAG blue green => OK
        PINYON.DELPREFIX "" => -ERR a prefix must have…
        PINYON.DELPREFIX user: => OK
        KEYS * => [c]
        """);
}
