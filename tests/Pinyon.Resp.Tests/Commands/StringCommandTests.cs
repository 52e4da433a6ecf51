using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Tests.Commands;

// The expected replies are those of Redis 7.0.
public sealed class StringCommandTests
{
    [Fact]
    public void SET_handles_its_options_as_Redis_does() => Transcript.ExpectEverywhere("""
        SET a 1 XX => (nil)
        SET a 1 NX GET => (nil)
        SET a 2 nx => (nil)
        SET a 2 NX GET => 1
        SET a 2 XX GET EX 5 EX 100 => 1
        SET a 3 KEEPTTL => OK
        TTL a => :100
        GETSET a 4 => 3
        TTL a => :-1
        SET a 5 PXAT 1 GET => 4
        EXISTS a => :0
        SET a 1 NX XX => -ERR syntax error
        SET a 1 EX 1 PX 1 => -ERR syntax error
        SET a 1 EX 1 KEEPTTL => -ERR syntax error
        SET a 1 PERSIST => -ERR syntax error
        SET a 1 EX => -ERR syntax error
        SET a 1 EX 1.5 => -ERR value is not an integer or out of range
        SET a 1 EX 0 => -ERR invalid expire time in 'set' command
        SET a 1 PX 9223372036854775807 => -ERR invalid expire time in 'set' command
        SETEX a -1 v => -ERR invalid expire time in 'setex' command
        PSETEX b 1500000 v => OK
        TTL b => :1500
        SETNX b w => :0
        SETNX c w => :1
        GETDEL c => w
        GETDEL c => (nil)
        """);

    [Fact]
    public void GETEX_changes_the_expiration_according_to_its_options() => Transcript.ExpectEverywhere("""
        GETEX a EX 0 => (nil)
        SET a v => OK
        GETEX a EX 0 => -ERR invalid expire time in 'getex' command
        GETEX a KEEPTTL => -ERR syntax error
        GETEX a EX 100 => v
        GETEX a => v
        TTL a => :100
        GETEX a PERSIST => v
        TTL a => :-1
        GETEX a EXAT 1 => v
        GET a => (nil)
        """);

    [Fact]
    public void Ranges_at_and_beyond_the_ends_of_a_string_reply_as_in_Redis() => Transcript.ExpectEverywhere("""
        GETRANGE a 0 -1 =>
        SETRANGE a 5 "" => :0
        EXISTS a => :0
        APPEND a Hello => :5
        EXPIRE a 100 => :1
        APPEND a World => :10
        SETRANGE a 8 ms! => :11
        TTL a => :100
        SUBSTR a 0 4294967297 => HelloWorms!
        GETRANGE a -3 -2 => ms
        GETRANGE a -100 -50 => H
        GETRANGE a -50 -100 =>
        GETRANGE a 11 20 =>
        SETRANGE a -1 x => -ERR offset is out of range
        SETRANGE a 9223372036854775807 x => -ERR string exceeds maximum allowed size (proto-max-bulk-len)
        SETRANGE b 200000 end => :200003
        APPEND b . => :200004
        GETRANGE b -4 -1 => end.
        STRLEN b => :200004
        APPEND c "" => :0
        EXISTS c => :1
        """);

    [Fact]
    public void MGET_and_MSET_and_MSETNX_reply_as_in_Redis_for_keys_on_any_node() => Transcript.ExpectEverywhere("""
        MSET a 1 b 2 c 3 a 4 => OK
        MGET a b x c => [4, 2, (nil), 3]
        MSET a 1 b => -ERR wrong number of arguments for 'mset' command
        MSETNX x 1 y => -ERR wrong number of arguments for 'msetnx' command
        MSETNX x 1 y 2 c 5 => :0
        MSETNX x 1 y 2 z 3 x 4 => :1
        MGET x y z c => [4, 2, 3, 3]
        """);

    [Fact]
    public void Counters_at_the_64_bit_limits_reply_as_in_Redis() => Transcript.ExpectEverywhere("""
        DECR a => :-1
        EXPIRE a 100 => :1
        INCRBY a -9223372036854775807 => :-9223372036854775808
        DECR a => -ERR increment or decrement would overflow
        DECRBY a -9223372036854775808 => -ERR decrement would overflow
        DECRBY a -9223372036854775807 => :-1
        INCRBYFLOAT a 1.5 => 0.5
        TTL a => :100
        INCR a => -ERR value is not an integer or out of range
        SET b -92233720368547758080 => OK
        INCR b => -ERR value is not an integer or out of range
        """);

    [Theory]
    [InlineData("0.1", "0.2", "0.3")]
    [InlineData("5.0e3", "2.0E2", "5200")]
    [InlineData("1000", "0.1", "1000.09999999999999998")]
    [InlineData("1e30", "0", "1000000000000000000024696061952")]
    [InlineData("18446744073709551616", "1", "18446744073709551616")]
    [InlineData("18446744073709551616", "3", "18446744073709551620")]
    [InlineData("0x1.8p1", "+.5", "3.5")]
    [InlineData("-1e-30", "0e99999999999", "0")]
    [InlineData("1", "-inf", "-ERR increment would produce NaN or Infinity")]
    [InlineData("1e4932", "1e4932", "-ERR increment would produce NaN or Infinity")]
    [InlineData("1", "1e4933", "-ERR value is not a valid float")]
    [InlineData("1", "1e-5000", "-ERR value is not a valid float")]
    [InlineData("1", "nan", "-ERR value is not a valid float")]
    [InlineData("1e", "1", "-ERR value is not a valid float")]
    [InlineData(" 1", "1", "-ERR value is not a valid float")]
    [InlineData("", "1", "-ERR value is not a valid float")]
    public void INCRBYFLOAT_rounds_like_a_C_long_double(string value, string amount, string expected) =>
        RespCluster.Run(1, async cluster =>
        {
            TestClient client = cluster.Connect();
            await client.CallAsync("SET", "a", value);
            (await client.CallAsync("INCRBYFLOAT", "a", amount)).ShouldBe(expected);
        });

    [Fact]
    public void SET_applies_jitter_to_the_default_TTL_but_not_to_an_explicit_TTL() => RespCluster.Run(
        1,
        async cluster =>
        {
            TestClient client = cluster.Connect();
            await client.ExpectAsync("""
                SET a 1 NX EX 100000 => OK
                TTL a => :100000
                SET b 1 EX 100000 => OK
                TTL b => :100000
                SET c 1 NX => OK
                """);
            (await client.RequestAsync("TTL c")).Integer.ShouldBeInRange(3240, 3600);
        },
        pinyon => pinyon.AddGroup(PinyonNodeOptions.DefaultGroup, group =>
        {
            group.TimeToLive = TimeSpan.FromHours(1);
            group.JitterRatio = 0.1;
        }));

    [Fact]
    public void A_write_only_token_cannot_use_writes_that_return_the_old_value() => RespCluster.Run(
        1,
        cluster => cluster.Connect().ExpectAsync("""
            AUTH writer => OK
            SET a secret => OK
            SET a x GET => -NOPERM…
            PINYON.SET a x GET TAGS t => -NOPERM…
            GETSET a x => -NOPERM…
            GETDEL a => -NOPERM…
            GETEX a => -NOPERM…
            """),
        options: new RespOptions { Authenticator = new TestTokens().Add("writer", RespPermissions.Write) });
}
