using System.Runtime.InteropServices;

namespace Pinyon.Values;

/// <summary>Tells the caller of a read that the value is stale or private. The default is an ordinary value.</summary>
/// <param name="Kind">Whether the value is fresh, stale or private.</param>
/// <param name="StaleSeconds">The time since a stale value expired, rounded up.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheStatus(CacheStatusKind Kind, uint StaleSeconds = 0)
{
    public bool IsStale => Kind is CacheStatusKind.Stale or CacheStatusKind.StaleAfterLoad;
}

/// <summary>The kinds of <see cref="CacheStatus"/>.</summary>
internal enum CacheStatusKind : byte
{
    Fresh,

    /// <summary>The value has expired, and is returned without waiting, because earlier loads have failed.</summary>
    Stale,

    /// <summary>The value has expired, and the load for which the caller waited has failed.</summary>
    StaleAfterLoad,

    /// <summary>The value was loaded for this caller alone; see <see cref="LoadResult.IsPrivate"/>.</summary>
    Private,
}
