namespace Pinyon.Messages;

/// <summary>The sender's watch lease, in each result of <see cref="PeerOperation.WatchKeys"/>.</summary>
/// <param name="Number">Identifies the lease. While it stays the same, the owner reports every watched change.</param>
internal sealed record WatchLeaseGrant(ulong Number) : PeerDetail
{
    /// <summary>Returns the number of the lease in a result, or zero if there is no result or no lease.</summary>
    public static ulong NumberOf(PeerResult? result) => (result?.Detail as WatchLeaseGrant)?.Number ?? 0;
}
