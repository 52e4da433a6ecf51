using System.Runtime.InteropServices;

namespace Pinyon.Values;

/// <summary>Tells the caller of a read where the value comes from. The default is a hit.</summary>
/// <param name="Kind">Where the value comes from.</param>
/// <param name="StaleSeconds">The time since a stale value expired, rounded up.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheStatus(CacheStatusKind Kind, uint StaleSeconds = 0)
{
    public bool IsStale =>
        Kind is CacheStatusKind.Stale or CacheStatusKind.StaleAfterLoad or CacheStatusKind.StaleWhileRevalidate;

    /// <summary>The status that applications see.</summary>
    public CacheEntryStatus Summary => Kind switch
    {
        CacheStatusKind.Fresh => CacheEntryStatus.Hit,
        CacheStatusKind.Loaded => CacheEntryStatus.Loaded,
        CacheStatusKind.Revalidated => CacheEntryStatus.Revalidated,
        CacheStatusKind.Private or CacheStatusKind.Uncacheable => CacheEntryStatus.Uncacheable,
        _ => CacheEntryStatus.Stale,
    };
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

    /// <inheritdoc cref="CacheEntryStatus.Loaded"/>
    Loaded,

    /// <inheritdoc cref="CacheEntryStatus.Revalidated"/>
    Revalidated,

    /// <inheritdoc cref="CacheEntryStatus.Uncacheable"/>
    Uncacheable,

    /// <summary>The value has expired, and is returned without waiting while it is being reloaded.</summary>
    StaleWhileRevalidate,
}
