namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>
/// The commands on collections, in the syntax of <see cref="CommandTemplates"/>. A scenario uses only one of these
/// tables, because most commands would otherwise fail with <c>WRONGTYPE</c>.
/// </summary>
internal static class CollectionTemplates
{
    private const string RangeOptions = "WITHSCORES|WITHSCORES|LIMIT <integer> <integer>";

    private const string AlgebraOptions =
        "WITHSCORES|WEIGHTS <weight> <weight>|AGGREGATE MIN|AGGREGATE MAX|AGGREGATE SUM|AGGREGATE <word>";

    /// <summary>Reads a key of any type completely. The commands for the other types fail.</summary>
    public static string[] Reads { get; } =
        ["HGETALL <key>", "SMEMBERS <key>", "ZRANGE <key> 0 -1 WITHSCORES", "LRANGE <key> 0 -1"];

    private static CommandTemplate[] Hashes { get; } =
    [
        new("HSET <key> <member> <value> [<member> <value>]", Weight: 30),
        new("HSET <key> <many-members>", Weight: 2),
        new("HMSET <key> <member> <value> [<member> <value>]"),
        new("HSETNX <key> <member> <value>"),
        new("HINCRBY <key> <member> <integer>", Weight: 10),
        new("HINCRBYFLOAT <key> <member> <float>", Weight: 10),
        new("HDEL <key> <member> [<member>]", Weight: 10),
        new("HDEL <key> <many-members>", Weight: 2),
        new("HGET <key> <member>", Weight: 10),
        new("HMGET <key> <member> [<member>]"),
        new("HEXISTS <key> <member>"),
        new("HSTRLEN <key> <member>"),
        new("HLEN <key>"),
        new("HGETALL <key>", Comparison.UnorderedPairs),
        new("HKEYS <key>", Comparison.Unordered),
        new("HVALS <key>", Comparison.Unordered),
        new("HRANDFIELD <key>", Comparison.SameSize, Weight: 2),
        new("HRANDFIELD <key> <count> [WITHVALUES]", Comparison.SameSize),
    ];

    private static CommandTemplate[] Sets { get; } =
    [
        new("SADD <key> <member> [<member>]", Weight: 30),
        new("SADD <key> <many-members>", Weight: 3),
        new("SREM <key> <member> [<member>]", Weight: 10),
        new("SREM <key> <many-members>", Weight: 2),
        new("SMOVE <key> <key> <member>", Weight: 10),
        new("SISMEMBER <key> <member>"),
        new("SMISMEMBER <key> <member> [<member>]"),
        new("SCARD <key>"),
        new("SMEMBERS <key>", Comparison.Unordered),
        new("SRANDMEMBER <key> [<count>]", Comparison.SameSize),

        // Each server would choose other members, so only counts that pop all members or none are sent.
        new("SPOP <key> <all-or-none>", Comparison.Unordered, Weight: 3),
        new("SUNION <key> [<key>]", Comparison.Unordered),
        new("SINTER <key> [<key>]", Comparison.Unordered),
        new("SDIFF <key> [<key>]", Comparison.Unordered),
        new("SUNIONSTORE <key> <key> [<key>]"),
        new("SINTERSTORE <key> <key> [<key>]"),
        new("SDIFFSTORE <key> <key> [<key>]"),
        new("SINTERCARD <numkeys> <key> <key> [<key>|LIMIT <integer>]", Weight: 10),
    ];

    private static CommandTemplate[] SortedSets { get; } =
    [
        new("ZADD <key> <score> <member> [<score> <member>]", Weight: 40),
        new("ZADD <key> [NX|XX|GT|LT|CH|INCR] <score> <member> [<score> <member>]", Weight: 20),
        new("ZADD <key> <many-scored-members>"),
        new("ZINCRBY <key> <score> <member>", Weight: 10),
        new("ZREM <key> <member> [<member>]"),
        new("ZREM <key> <many-members>", Weight: 2),
        new("ZCARD <key>"),
        new("ZSCORE <key> <member>"),
        new("ZMSCORE <key> <member> [<member>]"),
        new("ZRANK <key> <member>"),
        new("ZREVRANK <key> <member>"),
        new("ZRANDMEMBER <key>", Comparison.SameSize, Weight: 2),
        new("ZRANDMEMBER <key> <count> [WITHSCORES]", Comparison.SameSize),
        new($"ZRANGE <key> <integer> <integer> [REV|BYSCORE|{RangeOptions}]", Weight: 10),
        new($"ZRANGE <key> <score-bound> <score-bound> BYSCORE [REV|BYLEX|{RangeOptions}]", Weight: 10),
        new($"ZREVRANGE <key> <integer> <integer> [REV|{RangeOptions}]"),
        new($"ZRANGEBYSCORE <key> <score-bound> <score-bound> [{RangeOptions}]"),
        new($"ZREVRANGEBYSCORE <key> <score-bound> <score-bound> [{RangeOptions}]"),
        new($"ZRANGESTORE <key> <key> <integer> <integer> [REV|BYSCORE|{RangeOptions}]"),
        new("ZCOUNT <key> <score-bound> <score-bound>"),
        new("ZREMRANGEBYRANK <key> <integer> <integer>"),
        new("ZREMRANGEBYSCORE <key> <score-bound> <score-bound>"),
        new("ZPOPMIN <key> [<integer>]"),
        new("ZPOPMAX <key> [<integer>]"),
        new("ZMPOP 2 <key> <key> MIN [COUNT <integer>]"),
        new("ZMPOP <numkeys> <key> [<key>] MAX [COUNT <integer>]"),

        // A range by member is defined only if all scores are equal, so these commands have a key of their own.
        new("ZADD lex 0 <member> 0 <member> [0 <member>]", Weight: 10),
        new($"ZRANGE lex <member-bound> <member-bound> BYLEX [REV|{RangeOptions}]"),
        new($"ZRANGEBYLEX lex <member-bound> <member-bound> [{RangeOptions}]"),
        new($"ZREVRANGEBYLEX lex <member-bound> <member-bound> [{RangeOptions}]"),
        new("ZLEXCOUNT lex <member-bound> <member-bound>"),
        new("ZREMRANGEBYLEX lex <member-bound> <member-bound>", Weight: 2),

        new("SADD <key> <member> [<member>]", Weight: 2),
        new($"ZUNION 2 <key> <key> [{AlgebraOptions}]"),
        new($"ZINTER 2 <key> <key> [{AlgebraOptions}]"),
        new($"ZDIFF <numkeys> <key> <key> [<key>|{AlgebraOptions}]"),
        new($"ZUNIONSTORE <key> <numkeys> <key> <key> [<key>|{AlgebraOptions}]"),
        new($"ZINTERSTORE <key> 2 <key> <key> [{AlgebraOptions}]"),
        new("ZDIFFSTORE <key> 2 <key> <key> [WITHSCORES]"),
        new("ZINTERCARD <numkeys> <key> <key> [<key>|LIMIT <integer>]"),
    ];

    private static CommandTemplate[] Lists { get; } =
    [
        new("LPUSH <key> <member> [<member>|<value>]", Weight: 20),
        new("RPUSH <key> <member> [<member>|<value>]", Weight: 20),
        new("LPUSHX <key> <member> [<member>|<many-members>]"),
        new("RPUSHX <key> <member> [<member>|<many-members>]"),
        new("LPOP <key> [<integer>]"),
        new("RPOP <key> [<integer>]"),
        new("LMPOP 2 <key> <key> LEFT [COUNT <integer>]"),
        new("LMPOP <numkeys> <key> [<key>] RIGHT [COUNT <integer>]"),
        new("LMOVE <key> <key> <side> <side>", Weight: 10),
        new("RPOPLPUSH <key> <key>"),
        new("LLEN <key>"),
        new("LINDEX <key> <integer>"),
        new("LRANGE <key> <integer> <integer>", Weight: 10),
        new("LPOS <key> <member> [RANK <rank>|COUNT <integer>|MAXLEN <integer>]", Weight: 10),
        new("LSET <key> <integer> <value>"),
        new("LINSERT <key> BEFORE <member> <value>"),
        new("LINSERT <key> AFTER <member> <member>"),
        new("LREM <key> <integer> <member>", Weight: 10),
        new("LTRIM <key> <integer> <integer>"),
    ];

    /// <summary>The tables from which a scenario chooses.</summary>
    public static CommandTemplate[][] All { get; } = [Hashes, Sets, SortedSets, Lists];
}
