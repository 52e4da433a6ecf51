using Pinyon.Values;

namespace Pinyon.Messages;

/// <summary>Asks the owner of an item's key to report the key's next change.</summary>
/// <param name="SlotSource">How the key's group computes slots.</param>
internal sealed record KeyWatch(SlotSource SlotSource) : PeerDetail;

/// <summary>The sender's watch lease, in each result of <see cref="PeerOperation.WatchKeys"/>.</summary>
/// <param name="Number">Identifies the lease. While it stays the same, the owner reports every watched change.</param>
internal sealed record WatchLeaseGrant(ulong Number) : PeerDetail
{
    /// <summary>Returns the number of the lease in a result, or zero if there is no result or no lease.</summary>
    public static ulong NumberOf(PeerResult? result) => (result?.Detail as WatchLeaseGrant)?.Number ?? 0;
}

/// <summary>Starts or renews the sender's watch lease, under which the receiver reports changes of its keys.</summary>
/// <param name="Prefixes">All key prefixes that the sender watches.</param>
internal sealed record WatchLeaseRenewal(NameList Prefixes) : PeerDetail
{
    public override long Bytes => Prefixes.Bytes;
}

/// <summary>Describes one change in <see cref="PeerOperation.ReportChanges"/>.</summary>
/// <param name="Origin">The <see cref="PeerProcedure.Origin"/> of the write, or zero if it has none.</param>
/// <param name="IsWholeGroup">Whether any key of the group may have changed, and not only the item's key.</param>
internal sealed record ChangeReport(ulong Origin = 0, bool IsWholeGroup = false) : PeerDetail;
