using System.Runtime.InteropServices;

namespace Pinyon.Monitoring;

/// <summary>The results of a group's loader on this node since it started. Each key counts as one load.</summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct LoaderStatistics
{
    /// <summary>The number of loads that returned a value.</summary>
    public long Found { get; init; }

    /// <summary>The number of loads in which the origin confirmed the cached value.</summary>
    public long NotModified { get; init; }

    /// <summary>The number of loads of keys that the origin does not have.</summary>
    public long NotFound { get; init; }

    /// <summary>The number of loads that failed or timed out.</summary>
    public long Failed { get; init; }

    /// <summary>The total length of the loaded values, in bytes.</summary>
    public long Bytes { get; init; }

    /// <summary>The total duration of the loads, without their time in the queue.</summary>
    public TimeSpan Duration { get; init; }

    internal LoaderStatistics Add(in LoaderStatistics other) => new()
    {
        Found = Found + other.Found,
        NotModified = NotModified + other.NotModified,
        NotFound = NotFound + other.NotFound,
        Failed = Failed + other.Failed,
        Bytes = Bytes + other.Bytes,
        Duration = Duration + other.Duration,
    };
}
