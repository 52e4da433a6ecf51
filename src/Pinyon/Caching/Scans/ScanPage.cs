using Pinyon.Values;

namespace Pinyon.Scans;

/// <summary>One page of keys from a cluster-wide scan.</summary>
/// <param name="Keys">
/// The keys, in no particular order. The list is empty if no examined key matched, and can be slightly longer than
/// requested.
/// </param>
/// <param name="Next">The cursor for the next page, or <c>default</c> if this is the last page.</param>
internal sealed record ScanPage(IReadOnlyList<CacheKey> Keys, ScanCursor Next)
{
    /// <summary>Whether this is the last page of the scan.</summary>
    public bool IsLast => Next == default;
}

/// <summary>One page of entries from <see cref="ClusterScanner.ExportAsync"/>.</summary>
/// <param name="Entries">The entries, in no particular order. The list is empty if no examined entry matched.</param>
/// <param name="Next">The cursor for the next page, or <c>default</c> if this is the last page.</param>
internal sealed record EntryScanPage(IReadOnlyList<ExportedEntry> Entries, ScanCursor Next)
{
    /// <summary>The maximum size of a page's keys, values and metadata, in bytes.</summary>
    public const int MaxBytes = 512 << 10;

    /// <summary>Whether this is the last page of the scan.</summary>
    public bool IsLast => Next == default;

    /// <summary>
    /// Whether the page was listed by a fallback node, because the entries' owner is down. The scan then misses the
    /// entries that only the owner has.
    /// </summary>
    public bool IsFromFallback { get; init; }
}

/// <summary>An entry with its key and all metadata, returned by <see cref="ClusterScanner.ExportAsync"/>.</summary>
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
