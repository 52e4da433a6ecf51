namespace Pinyon.Values;

/// <summary>The status with which a load completed.</summary>
internal enum LoadStatus : byte
{
    Found,

    NotFound,

    /// <summary>The cached value is still current. Callers never see this status.</summary>
    NotModified,

    /// <summary>The loader threw an exception, reported a failure, or returned an invalid result.</summary>
    Failed,

    /// <summary>The load did not complete within the group's load timeout or the caller's timeout.</summary>
    TimedOut,

    /// <summary>The limit on concurrent loads did not let the load start in time.</summary>
    Busy,
}
