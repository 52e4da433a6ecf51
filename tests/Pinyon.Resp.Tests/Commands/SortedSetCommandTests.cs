namespace Pinyon.Resp.Tests.Commands;

// The expected replies are those of Redis 7.0.
public sealed class SortedSetCommandTests
{
    [Fact]
    public void ZADD_handles_its_options_as_Redis_does() => Transcript.ExpectEverywhere("""
        ZADD z XX 1 a => :0
        EXISTS z => :0
        ZADD z 1 a 2 b 3 a => :2
        EXPIRE z 100 => :1
        ZADD z NX 9 a 4 c => :1
        ZADD z XX CH 5 a 1 d => :1
        ZADD z GT CH 4 a 3 b 0 e => :2
        ZADD z LT INCR 1 a => (nil)
        ZADD z INCR 1.5 a => 6.5
        ZINCRBY z inf a => inf
        ZINCRBY z -inf a => -ERR resulting score is not a number (NaN)
        ZMSCORE z a b x => [inf, 3, (nil)]
        ZCARD z => :4
        ZRANK z c => :2
        ZREVRANK z c => :1
        ZRANK z x => (nil)
        ZRANK z c WITHSCORE => [:2, 4]
        ZRANK z c WITHSCORES => -ERR wrong number of arguments for 'zrank' command
        TTL z => :100
        ZADD z 1 x y z => -ERR value is not a valid float
        ZSCORE z x => (nil)
        ZADD z NX 1 => -ERR syntax error
        ZADD z NX XX 1 a => -ERR XX and NX options at the same time are not compatible
        ZADD z GT LT 1 a => -ERR GT, LT, and/or NX options at the same time are not compatible
        ZADD z INCR 1 a 2 b => -ERR INCR option supports a single increment-element pair
        ZREM z a b c e x => :4
        EXISTS z => :0
        SET s v => OK
        ZADD s 1 a => -WRONGTYPE Operation against a key holding the wrong kind of value
        ZSCORE s a => -WRONGTYPE Operation against a key holding the wrong kind of value
        """);

    [Fact]
    public void Scores_in_any_notation_are_parsed_and_formatted_as_in_Redis() => Transcript.ExpectEverywhere("""
        ZINCRBY z 0.1 a => 0.10000000000000001
        ZINCRBY z 1e17 b => 1e+17
        ZINCRBY z -1.5e-5 c => -1.5e-05
        ZINCRBY z 0x1.8p3 d => 12
        ZINCRBY z -Infinity e => -inf
        ZINCRBY z 5e-324 f => 4.9406564584124654e-324
        ZINCRBY z 1000000000000000.25 g => 1000000000000000.2
        ZINCRBY z 1000000000000000.75 h => 1000000000000000.8
        ZINCRBY z 9007199254740993 i => 9007199254740992
        ZADD z -0 j => :1
        ZSCORE z j => 0
        ZADD z 1e309 a => -ERR value is not a valid float
        ZADD z 1e-400 a => -ERR value is not a valid float
        ZADD z nan a => -ERR value is not a valid float
        ZADD z "" a => -ERR value is not a valid float
        ZCOUNT z "" 1e309 => :8
        ZCOUNT z ( (12 => :2
        ZCOUNT z nan 1 => -ERR min or max is not a float
        """);

    [Fact]
    public void Ranges_by_rank_or_score_or_lexical_order_reply_as_in_Redis() => Transcript.ExpectEverywhere("""
        ZADD z 1 a 2 b 2 c 3 d => :4
        ZRANGE z -3 99 => [b, c, d]
        ZRANGE z 0 1 REV WITHSCORES => [d, 3, c, 2]
        ZREVRANGE z 2 1 => []
        ZRANGE z (1 3 BYSCORE LIMIT 1 -1 => [c, d]
        ZREVRANGEBYSCORE z (3 -inf LIMIT 1 1 => [b]
        ZRANGEBYSCORE z -inf inf LIMIT -1 2 => []
        ZRANGEBYSCORE z 3 1 => []
        ZRANGE z 0 1 LIMIT 0 1 => -ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX
        ZRANGE z - + BYLEX WITHSCORES => -ERR syntax error, WITHSCORES not supported in combination with BYLEX
        ZREVRANGE z 0 1 REV => -ERR syntax error
        ZRANGESTORE t z 2 inf BYSCORE LIMIT 0 2 => :2
        ZRANGE t 0 -1 WITHSCORES => [b, 2, c, 2]
        EXPIRE t 100 => :1
        ZRANGESTORE t t 1 1 => :1
        TTL t => :-1
        ZRANGESTORE t z 9 9 => :0
        EXISTS t => :0
        ZREMRANGEBYSCORE z 2 2 => :2
        ZREMRANGEBYRANK z -1 -1 => :1
        ZRANGE z 0 -1 => [a]
        ZADD l 0 a 0 ab 0 b 0 c => :4
        ZRANGEBYLEX l (a [b => [ab, b]
        ZREVRANGEBYLEX l + [ab LIMIT 1 5 => [b, ab]
        ZLEXCOUNT l + - => :0
        ZLEXCOUNT l a b => -ERR min or max not valid string range item
        ZREMRANGEBYLEX l - (c => :3
        ZSCAN l 0 MATCH c* => [0, [c, 0]]
        """);

    [Fact]
    public void Pop_replies_have_the_Redis_format_in_both_RESP2_and_RESP3() => Transcript.ExpectEverywhere("""
        ZADD z 1 a 2 b 3 c 4 d 5 e 6 f 7 g 8 h => :8
        ZPOPMIN z => [a, 1]
        ZPOPMAX z 2 => [h, 8, g, 7]
        ZPOPMIN z 0 => []
        ZPOPMIN z -1 => -ERR value is out of range, must be positive
        ZMPOP 2 x z MIN => [z, [[b, 2]]]
        ZMPOP 1 x MAX => (nil)
        ZMPOP 0 z MIN => -ERR numkeys should be greater than 0
        ZMPOP 2 z MIN => -ERR syntax error
        ZMPOP 1 z MIN COUNT 0 => -ERR count should be greater than 0
        HELLO 3 => {…
        ZPOPMIN z => [c, ,3]
        ZPOPMAX z 1 => [[f, ,6]]
        ZRANGE z 0 0 WITHSCORES => [[d, ,4]]
        ZSCORE z d => ,4
        ZMPOP 1 z MAX COUNT 9 => [z, [[e, ,5], [d, ,4]]]
        EXISTS z => :0
        ZRANDMEMBER z => (nil)
        ZADD z 1 a => :1
        ZRANDMEMBER z => a
        ZRANDMEMBER z 5 => [a]
        ZRANDMEMBER z -2 WITHSCORES => [[a, ,1], [a, ,1]]
        """);

    [Fact]
    public void ZUNION_and_ZINTER_and_ZDIFF_combine_sorted_and_plain_sets_as_in_Redis() =>
        Transcript.ExpectEverywhere("""
            ZADD a 1 x 2 y inf z => :3
            ZADD b 5 y -inf z 7 w => :3
            SADD s y w => :2
            ZUNION 3 a b missing WITHSCORES => [z, 0, x, 1, w, 7, y, 7]
            ZINTER 3 a b s WEIGHTS 2 1 10 WITHSCORES => [y, 19]
            ZINTER 2 a b AGGREGATE MIN WITHSCORES => [z, -inf, y, 2]
            ZUNION 1 a WEIGHTS 0 WITHSCORES => [x, 0, y, 0, z, 0]
            ZDIFF 2 a s WITHSCORES => [x, 1, z, inf]
            ZINTERCARD 2 a b => :2
            ZINTERCARD 2 a b LIMIT 1 => :1
            SET t v EX 100 => OK
            ZUNION 2 a t => -WRONGTYPE Operation against a key holding the wrong kind of value
            ZUNIONSTORE t 2 s b AGGREGATE MAX => :3
            TTL t => :-1
            ZRANGE t 0 -1 WITHSCORES => [z, -inf, y, 5, w, 7]
            ZDIFFSTORE t 2 t s => :1
            ZINTERSTORE t 2 a missing => :0
            EXISTS t => :0
            ZUNION 0 a => -ERR at least 1 input key is needed for 'zunion' command
            ZUNION 3 a b => -ERR syntax error
            ZUNION 1 a WEIGHTS x => -ERR weight value is not a float
            ZDIFF 1 a WEIGHTS 1 => -ERR syntax error
            ZINTERCARD 1 a LIMIT -1 => -ERR LIMIT can't be negative
            """);
}
