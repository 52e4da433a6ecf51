using Pinyon.Placement;

namespace Pinyon.Messages;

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
