namespace Pinyon.Cluster.Tests.Soak;

/// <summary>The judgment of one response.</summary>
internal enum Verdict
{
    /// <summary>The response is an acknowledgment or a current value.</summary>
    Correct,

    /// <summary>The key has no value, which a cache may always answer.</summary>
    Miss,

    /// <summary>The request failed.</summary>
    Failed,

    /// <summary>The value belongs to another cluster or key, or no client wrote it.</summary>
    Foreign,

    /// <summary>The value was overwritten or deleted before the read began.</summary>
    Stale,

    /// <summary>The value is stale, but docs/internals/failure-cases.md states an exception that applies.</summary>
    ExcusedStale,
}
