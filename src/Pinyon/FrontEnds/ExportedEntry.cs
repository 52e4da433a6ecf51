namespace Pinyon.FrontEnds;

/// <summary>An entry with its key and all metadata, returned by <see cref="GroupApi.ScanEntriesAsync"/>.</summary>
internal readonly record struct ExportedEntry
{
    /// <summary>The entry's key.</summary>
    public required CacheKey Key { get; init; }

    /// <summary>The value's bytes, or empty if <see cref="HasValue"/> is false.</summary>
    public required ReadOnlyMemory<byte> Value { get; init; }

    /// <summary>The length of the value in bytes, even if the value was not exported.</summary>
    public required long Length { get; init; }

    /// <summary>Whether the value was exported. A value above 64 KB is not, and must be read separately.</summary>
    public bool HasValue => Value.Length == Length;

    /// <summary>The entry's version, which increases with every write of the key.</summary>
    public required ulong Version { get; init; }

    /// <summary>The application-defined flags that were stored with the value.</summary>
    public uint Flags { get; init; }

    /// <inheritdoc cref="CacheEntry.ContentType"/>
    public string? ContentType { get; init; }

    /// <summary>The entry's tags. The list is empty if the entry has none.</summary>
    public required IReadOnlyList<string> Tags { get; init; }

    /// <summary>The remaining time to live, or null if the entry has none.</summary>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>The time without access after which the entry expires, or null for no idle limit.</summary>
    public TimeSpan? TimeToIdle { get; init; }

    /// <summary>The data type. The value of a collection is in Pinyon's own encoding.</summary>
    internal EntryType Type { get; init; }
}
