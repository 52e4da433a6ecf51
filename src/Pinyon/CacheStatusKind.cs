namespace Pinyon;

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
