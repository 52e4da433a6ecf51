using Pinyon.NearCaching;

namespace Pinyon.Requests;

/// <summary>The result of <see cref="L2Cache.ReadAsync"/>.</summary>
/// <param name="Entry">The owner's entry, or null if it has none.</param>
/// <param name="HasValue">False if there is no entry, or if the reader already has the entry's value.</param>
/// <param name="IsExpired">Whether a clear has expired the entry, so that only fail-safe may return it.</param>
/// <param name="Size">The size of the value and its tags, in bytes.</param>
/// <param name="ChangeToken">The token under which the result may be cached in L1, or null if it must not be.</param>
internal readonly record struct L2Result(
    CacheEntry? Entry, bool HasValue, bool IsExpired, long Size, EntryChangeToken? ChangeToken);
