using Pinyon.Values;

namespace Pinyon;

/// <summary>A cached value and its metadata, as read from the cache.</summary>
public readonly record struct CacheEntry
{
    /// <summary>The value's bytes. The cache never changes them, so the caller may keep them.</summary>
    /// <remarks>Do not modify the memory. The callers that have waited for one load share the loader's bytes.</remarks>
    public ReadOnlyMemory<byte> Bytes { get; init; }

    /// <summary>The application-defined flags that were stored with the value.</summary>
    public uint Flags { get; init; }

    /// <summary>
    /// The entry's version, a hybrid logical clock timestamp that increases with every write of the key.
    /// </summary>
    public ulong Version { get; init; }

    /// <summary>The remaining time to live, or null if the entry does not expire.</summary>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>
    /// The stream that replaces <see cref="Bytes"/> when a streaming read finds a value above 64 KB;
    /// otherwise null. The caller must dispose the stream.
    /// </summary>
    internal Stream? Stream { get; init; }

    /// <summary>The number of bytes at the start of the value that the reader has asked to leave out.</summary>
    internal long OmittedLength { get; init; }

    /// <summary>The details of <see cref="Status"/>.</summary>
    internal CacheStatus CacheStatus { get; init; }

    /// <summary>The version that is the entry's ETag: <see cref="Version"/>, or that before a revalidation.</summary>
    internal ulong ETagVersion
    {
        get => field == 0 ? Version : field;
        init;
    }

    /// <summary>The data type. Only a server's exports and downloads read a value that is not a string.</summary>
    internal EntryType Type { get; init; }

    /// <summary>Whether the value was a hit, loaded, revalidated, stale or uncacheable.</summary>
    public CacheEntryStatus Status => IsStale ? CacheEntryStatus.Stale : CacheStatus.Summary;

    /// <summary>Whether <see cref="Status"/> is <see cref="CacheEntryStatus.Stale"/>.</summary>
    public bool IsStale
    {
        get => field || CacheStatus.IsStale;
        init;
    }

    /// <summary>The content type that was stored with the value, or null if there is none.</summary>
    public string? ContentType { get; init; }

    /// <summary>The length of the value, in bytes.</summary>
    public long Length => OmittedLength + (Stream?.Length ?? Bytes.Length);
}
