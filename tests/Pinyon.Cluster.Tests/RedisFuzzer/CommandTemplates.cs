namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>The commands that the fuzzer sends. To test another command, add a row.</summary>
/// <remarks>
/// In a template, <c>&lt;key&gt;</c> stands for an argument from <see cref="ArgumentGenerator"/>, and <c>[A|B]</c> for
/// up to three of the alternatives, in any order and possibly repeated. A semicolon separates two commands.
/// </remarks>
internal static class CommandTemplates
{
    private const string Expirations = "EX <seconds>|PX <ms>|EXAT <unix-seconds>|PXAT <unix-ms>";

    /// <summary>The commands that any connection sends, also inside a transaction.</summary>
    public static CommandTemplate[] General { get; } =
    [
        new("GET <key>", Weight: 20),
        new("MGET <key> [<key>]", Weight: 10),
        new("GETDEL <key>"),
        new($"GETEX <key> [{Expirations}|PERSIST|PERSIST|KEEPTTL|NX|GET|EX]", Weight: 10),
        new("GETRANGE <key> <integer> <integer>", Weight: 10),
        new("SUBSTR <key> <integer> <integer>"),
        new("STRLEN <key>"),
        new("SET <key> <value>", Weight: 30),
        new($"SET <key> <value> [{Expirations}|NX|XX|GET|GET|KEEPTTL|PERSIST|PX]", Weight: 30),
        new("SETEX <key> <seconds> <value>"),
        new("PSETEX <key> <ms> <value>"),
        new("SETNX <key> <value>"),
        new("GETSET <key> <value>"),
        new("MSET <key> <value> [<key> <value>]", Weight: 10),
        new("MSETNX <key> <value> [<key> <value>]"),
        new("APPEND <key> <value>"),
        new("SETRANGE <key> <offset> <value>"),
        new("INCR <key>"),
        new("DECR <key>"),
        new("INCRBY <key> <integer>"),
        new("DECRBY <key> <integer>"),
        new("INCRBYFLOAT <key> <float>", Weight: 15),

        new("DEL <key> [<key>]"),
        new("UNLINK <key> [<key>]"),
        new("EXISTS <key> [<key>]"),
        new("TOUCH <key> [<key>]"),
        new("TYPE <key>"),
        new("RENAME <key> <key>"),
        new("RENAMENX <key> <key>"),
        new("COPY <key> <key> [REPLACE|DB <database>]", Weight: 10),
        new("KEYS <pattern>", Comparison.Unordered, Weight: 10),
        new("MSET <many-pairs>; KEYS <pattern>; KEYS <pattern>; KEYS <pattern>", Comparison.Unordered, Weight: 2),
        new("RANDOMKEY", Comparison.AnyString),

        new("EXPIRE <key> <seconds> [NX|XX|GT|LT]"),
        new("PEXPIRE <key> <ms> [NX|XX|GT|LT]"),
        new("EXPIREAT <key> <unix-seconds> [NX|XX|GT|LT]"),
        new("PEXPIREAT <key> <unix-ms> [NX|XX|GT|LT]"),
        new("PERSIST <key>"),
        new("TTL <key>", Comparison.Seconds),
        new("PTTL <key>", Comparison.Milliseconds),
        new("EXPIRETIME <key>", Comparison.Seconds),
        new("PEXPIRETIME <key>", Comparison.Milliseconds),

        // Redis counts an expired key until a command accesses the key.
        new("EXISTS <all-keys>; DBSIZE"),
        new("SELECT <database>", Weight: 3),
        new("FLUSHDB [SYNC|ASYNC]", Weight: 2),
        new("FLUSHALL [SYNC|ASYNC]", Weight: 1),

        new("WATCH <key> [<key>]"),
        new("UNWATCH", Weight: 2),
        new("EXEC", Comparison.Transaction, Weight: 1),
        new("DISCARD", Weight: 1),

        new("PUBLISH <key> <value>", Weight: 20),
        new("SPUBLISH <key> <value>"),
        new("PUBSUB CHANNELS [<pattern>]", Comparison.Unordered),
        new("PUBSUB SHARDCHANNELS [<pattern>]", Comparison.Unordered, Weight: 2),
        new("PUBSUB NUMSUB [<key>]", Weight: 2),
        new("PUBSUB SHARDNUMSUB [<key>]", Weight: 2),
        new("PUBSUB NUMPAT", Weight: 2),
        new("PUBSUB <word>", Weight: 1),

        new("PING [<value>]", Weight: 2),
        new("ECHO <value>", Weight: 2),
        new("HELLO <protocol> [SETNAME <word>]", Comparison.ServerProperties, Weight: 2),
        new("CLIENT SETNAME <word>", Weight: 1),
        new("CLIENT GETNAME", Weight: 1),
        new("RESET", Weight: 1),
        new("<word> [<word>]", Weight: 1),
    ];

    /// <summary>
    /// The commands that replace all other tables of data commands if Redis is later than 7.0. Later versions have more
    /// options, other error texts and shorter scores, but answer these commands alike.
    /// </summary>
    public static CommandTemplate[] Portable { get; } =
    [
        new("GET <key>", Weight: 10),
        new("MGET <key> [<key>]"),
        new("SET <key> <value> [NX|GET]", Weight: 15),
        new("MSET <key> <value> [<key> <value>]"),
        new("APPEND <key> <value>"),
        new("INCRBY <key> <integer>"),
        new("DEL <key> [<key>]", Weight: 15),
        new("RENAME <key> <key>"),
        new("TYPE <key>"),
        new("KEYS *", Comparison.Unordered),
        new("PUBLISH <key> <value>"),
        new("HSET <key> <member> <value>"),
        new("HGETALL <key>", Comparison.UnorderedPairs),
        new("SADD <key> <member> [<member>]"),
        new("SUNION <key> [<key>]", Comparison.Unordered),
        new("ZINCRBY <key> 0.5 <member>"),
        new("RPUSH <key> <member> [<member>]"),
        new("LMOVE <key> <key> <side> <side>"),
    ];

    /// <summary>The commands that iterate with a cursor. Each ends its pipeline, and none is queued.</summary>
    public static CommandTemplate[] Scans { get; } =
    [
        new("SCAN <cursor> [MATCH <pattern>|MATCH <pattern>|COUNT <integer>|TYPE <type>]", Comparison.Scan),
        new("HSCAN <key> <cursor> [MATCH <pattern>|COUNT <integer>|TYPE <type>]", Comparison.Scan, Weight: 3),
        new("ZSCAN <key> <cursor> [MATCH <pattern>|COUNT <integer>|TYPE <type>]", Comparison.Scan, Weight: 3),
        new("SSCAN <key> <cursor> [MATCH <pattern>|COUNT <integer>|TYPE <type>]", Comparison.Scan, Weight: 3),
    ];

    /// <summary>The commands with a confirmation for each name. Pinyon refuses them inside a transaction.</summary>
    public static CommandTemplate[] Subscriptions { get; } =
    [
        new("SUBSCRIBE <key> [<key>]", Weight: 10),
        new("PSUBSCRIBE <pattern> [<pattern>]", Weight: 20),
        new("SSUBSCRIBE <key> [<key>]"),
        new("UNSUBSCRIBE [<key>]", Comparison.UnorderedWithoutArguments),
        new("PUNSUBSCRIBE [<pattern>]", Comparison.UnorderedWithoutArguments),
        new("SUNSUBSCRIBE [<key>]", Comparison.UnorderedWithoutArguments),
    ];
}
