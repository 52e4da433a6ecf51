namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>
/// The commands on collections, in the syntax of <see cref="CommandTemplates"/>. A scenario uses only one of these
/// tables, because most commands would otherwise fail with <c>WRONGTYPE</c>.
/// </summary>
internal static class CollectionTemplates
{
    /// <summary>Reads a key of any type completely. The commands for the other types fail.</summary>
    public static string[] Reads { get; } = ["HGETALL <key>", "SMEMBERS <key>"];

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

    /// <summary>The tables from which a scenario chooses.</summary>
    public static CommandTemplate[][] All { get; } = [Hashes, Sets];
}
