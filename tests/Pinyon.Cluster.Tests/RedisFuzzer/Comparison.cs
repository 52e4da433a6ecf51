namespace Pinyon.Cluster.Tests.RedisFuzzer;

/// <summary>
/// The ways in which Pinyon's reply may differ from that of Redis. Errors and nulls are always compared exactly.
/// </summary>
internal enum Comparison
{
    /// <summary>The replies have the same bytes.</summary>
    Exact,

    /// <summary>The replies have the same elements, in any order.</summary>
    Unordered,

    /// <summary>The replies have the same fields with the same values, in any order.</summary>
    UnorderedPairs,

    /// <summary>The replies have the same types and numbers of elements, which each server chose at random.</summary>
    SameSize,

    /// <summary>Like <see cref="Unordered"/> if the command has no arguments, and otherwise exact.</summary>
    UnorderedWithoutArguments,

    /// <summary>Complete iterations return the same set of elements. Cursors and pages can differ.</summary>
    Scan,

    /// <summary>Both replies are strings, which each server has chosen at random.</summary>
    AnyString,

    /// <summary>The replies are times in seconds that differ by at most the duration of the scenario.</summary>
    Seconds,

    /// <summary>The replies are times in milliseconds that differ by at most the duration of the scenario.</summary>
    Milliseconds,

    /// <summary>
    /// The replies are texts of the same double. Pinyon writes the shortest one, and Redis 7.0 writes 17 digits.
    /// </summary>
    Number,

    /// <summary>The replies to <c>HELLO</c> differ only in the server's version and the connection's ID.</summary>
    ServerProperties,

    /// <summary>The replies have the same type and number of elements. Redis 8 lists modules in <c>HELLO</c>.</summary>
    SameShape,

    /// <summary>Each element of the reply to <c>EXEC</c> is compared like the reply to its queued command.</summary>
    Transaction,
}
