using System.Runtime.InteropServices;
using Pinyon.Values;

namespace Pinyon.Advanced;

/// <summary>The metadata of a cache entry, without its value.</summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct CacheEntryInfo
{
    /// <summary>The length of the value, in bytes.</summary>
    public long Length { get; init; }

    /// <summary>The application-defined flags that were stored with the value.</summary>
    public uint Flags { get; init; }

    /// <summary>
    /// The entry's version, a hybrid logical clock timestamp that increases with every write of the key.
    /// </summary>
    public ulong Version { get; init; }

    /// <summary>The remaining time to live, or null if the entry does not expire.</summary>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>The time without access after which the entry expires, or null for no idle limit.</summary>
    public TimeSpan? TimeToIdle { get; init; }

    /// <inheritdoc cref="CacheEntry.ContentType"/>
    public string? ContentType { get; init; }

    /// <summary>The data type of the value.</summary>
    internal EntryType Type { get; init; }
}
