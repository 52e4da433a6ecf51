using System.Runtime.InteropServices;

namespace Pinyon.Advanced;

/// <summary>The metadata of a cache entry, without its value.</summary>
/// <param name="Length">The length of the value, in bytes.</param>
/// <param name="Flags">The application-defined flags that were stored with the value.</param>
/// <param name="Version">
/// The entry's version, a hybrid logical clock timestamp that increases with every write of the key.
/// </param>
/// <param name="TimeToLive">The remaining time to live, or null if the entry does not expire.</param>
/// <param name="TimeToIdle">The time without access after which the entry expires, or null for no idle limit.</param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct CacheEntryInfo(
    long Length, uint Flags, ulong Version, TimeSpan? TimeToLive, TimeSpan? TimeToIdle)
{
    /// <inheritdoc cref="CacheEntry.ContentType"/>
    public string? ContentType { get; init; }

    /// <summary>The data type of the value.</summary>
    internal EntryType Type { get; init; }
}
