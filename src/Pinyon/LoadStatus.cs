namespace Pinyon;

/// <summary>The status with which a load completed.</summary>
internal enum LoadStatus : byte
{
    Found,

    NotFound,

    /// <summary>The loader threw an exception, reported a failure, or returned an invalid result.</summary>
    Failed,

    /// <summary>The load did not complete within the group's load timeout or the caller's timeout.</summary>
    TimedOut,

    /// <summary>The caller's timeout expired while the load was still queued behind the concurrency limit.</summary>
    Busy,
}
