using Pinyon.Messages;
using Pinyon.Placement;

namespace Pinyon.Scans;

/// <summary>The part of a cluster-wide scan in which one member goes through its store. It is immutable.</summary>
/// <param name="slots">The slots that earlier passes have not covered.</param>
internal sealed class ScanPass(SlotSet slots)
{
    /// <summary>The number of bits in the result of <see cref="ComputeId"/>.</summary>
    public const int IdBits = 28;

    private const uint MaxId = (1 << IdBits) - 1;

    /// <summary>The slots to request from the owner of the first of them. Empty at the end of the scan.</summary>
    public SlotSet Slots => slots;

    /// <summary>The <see cref="PeerScanPage.OwnershipHash"/> of the latest page, or 0 before the first page.</summary>
    public ulong OwnershipHash { get; private init; }

    /// <summary>The slots that are left for later passes, because this pass's member did not serve them.</summary>
    private SlotSet LaterSlots { get; init; } = SlotSet.Empty;

    /// <summary>Returns the hash by which a cursor names this pass. It is equal on all nodes, and never 0.</summary>
    public uint ComputeId() => (uint)(((Slots | LaterSlots).Checksum + OwnershipHash) % MaxId) + 1;

    /// <summary>Returns whether the member that sent a page has started this pass again.</summary>
    public bool IsRestartedBy(PeerScanPage page) => OwnershipHash != 0 && OwnershipHash != page.OwnershipHash;

    /// <summary>Returns this pass, limited to the process and the slots that a page came from.</summary>
    public ScanPass NarrowTo(PeerScanPage page) => new(Slots - page.SkippedSlots)
    {
        OwnershipHash = page.OwnershipHash,
        LaterSlots = LaterSlots | (Slots & page.SkippedSlots),
    };

    /// <summary>Returns the pass to which the page after <paramref name="page"/> belongs.</summary>
    public ScanPass Advance(PeerScanPage page)
    {
        ScanPass narrowed = NarrowTo(page);
        return page.NextCursor == 0 ? new ScanPass(narrowed.LaterSlots) : narrowed;
    }
}
