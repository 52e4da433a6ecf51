namespace Pinyon;

/// <summary>Says how a read was answered.</summary>
public enum CacheEntryStatus
{
    /// <summary>The value was in the cache, and had not expired.</summary>
    Hit,

    /// <summary>The caller waited for a load of the value.</summary>
    Loaded,

    /// <summary>The caller waited until the origin had confirmed the cached value.</summary>
    Revalidated,

    /// <summary>
    /// The value has expired. It is returned under <see cref="GroupOptions.StaleIfError"/> or
    /// <see cref="LoadResult.StaleWhileRevalidate"/>.
    /// </summary>
    Stale,

    /// <summary>
    /// The value was loaded, but not stored: its loader has forbidden that, it does not fit, or a write or removal has
    /// overtaken the load.
    /// </summary>
    Uncacheable,
}
