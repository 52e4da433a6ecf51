namespace Pinyon.FrontEnds;

/// <summary>One page of entries from <see cref="GroupApi.ScanEntriesAsync"/>.</summary>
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
