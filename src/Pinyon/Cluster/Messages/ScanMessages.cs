using System.Collections.Immutable;
using Pinyon.Placement;
using Pinyon.Scans;
using Pinyon.Values;

namespace Pinyon.Messages;

/// <summary>The parameters for scanning one page of a member's keys.</summary>
/// <param name="Cursor">
/// The cursor: zero for the first page, then <see cref="PeerScanPage.NextCursor"/> of the previous page.
/// </param>
/// <param name="Count">
/// The approximate number of entries to examine, at least 1. The receiver may apply a lower limit.
/// </param>
/// <param name="Pattern">The <see cref="KeyPattern"/> that keys must match, or empty to match all keys.</param>
/// <param name="CountOnly">Whether to return only the number of matching keys instead of the keys.</param>
internal sealed record PeerScan(
    ulong Cursor, int Count, ReadOnlyMemory<byte> Pattern = default, bool CountOnly = false) : PeerDetail
{
    /// <summary>Whether to return the entries with their values and metadata instead of only the keys.</summary>
    public bool ReturnsEntries { get; init; }

    /// <summary>The data type that entries must have, or null to match all types.</summary>
    public EntryType? Type { get; init; }

    /// <summary>The slots to scan, as far as the receiver serves them.</summary>
    public SlotSet Slots { get; init; } = SlotSet.All;

    /// <summary>
    /// The <see cref="PeerScanPage.OwnershipHash"/> of the previous page, or 0 if there is none. A receiver whose hash
    /// differs from the previous page's ignores <see cref="Cursor"/>, and returns its first page.
    /// </summary>
    public ulong OwnershipHash { get; init; }
}

/// <summary>One page of the result of scanning a member's keys.</summary>
/// <param name="NextCursor">The cursor for the next page, or zero if this is the last page.</param>
/// <param name="Count">The number of matching keys in this page.</param>
/// <param name="Keys">The matching keys. Empty if the count or the entries were requested.</param>
internal sealed record PeerScanPage(ulong NextCursor, long Count, IReadOnlyList<ReadOnlyMemory<byte>> Keys)
    : PeerDetail
{
    /// <summary>A hash of the member's name, its run ID and the slots that it has scanned. It is never 0.</summary>
    public ulong OwnershipHash { get; init; }

    /// <summary>The requested slots that the member does not serve.</summary>
    public SlotSet SkippedSlots { get; init; } = SlotSet.Empty;

    /// <summary>Whether the page covers slots of which the member may lack entries, as it is not their owner.</summary>
    public bool IsFromFallback { get; init; }

    /// <summary>The matching entries, if the scan has <see cref="PeerScan.ReturnsEntries"/>; otherwise empty.</summary>
    public IReadOnlyList<PeerScanEntry> Entries { get; init; } = [];

    /// <inheritdoc/>
    public override long Bytes => Keys.Sum(static key => (long)key.Length) + Entries.Sum(static entry => entry.Bytes);
}

/// <summary>An entry with its key and all metadata, in a <see cref="PeerScanPage"/>.</summary>
/// <param name="Key">The entry's key.</param>
/// <param name="Value">The value, or empty if it is longer than <see cref="PeerResult.MaxInlineValueLength"/>.</param>
/// <param name="Length">The length of the value, in bytes.</param>
/// <param name="Version">The entry's version.</param>
/// <param name="Flags">The entry's flags.</param>
/// <param name="TimeToLive">The remaining time to live in milliseconds, or zero if the entry has none.</param>
/// <param name="TimeToIdle">How many milliseconds the entry lives after each access, or zero for no limit.</param>
/// <param name="ContentType">The entry's content type, or null.</param>
/// <param name="Tags">The entry's tags. The default value means no tags.</param>
internal readonly record struct PeerScanEntry(
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> Value,
    int Length,
    ulong Version,
    uint Flags,
    long TimeToLive,
    long TimeToIdle,
    string? ContentType,
    ImmutableArray<ReadOnlyMemory<byte>> Tags)
{
    /// <summary>The approximate memory in bytes that an entry needs for its fields and its array headers.</summary>
    public const int OverheadBytes = 128;

    /// <summary>The approximate memory in bytes that a tag needs in addition to its characters.</summary>
    private const int TagOverheadBytes = 40;

    public EntryType Type { get; init; }

    /// <summary>The number of bytes that the entry counts against <see cref="EntryScanPage.MaxBytes"/>.</summary>
    public int Bytes => OverheadBytes + Key.Length + Value.Length + (ContentType?.Length ?? 0)
        + (Tags.IsDefault ? 0 : Tags.Sum(static tag => TagOverheadBytes + tag.Length));
}
