using Pinyon.FrontEnds;
using Pinyon.Placement;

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
