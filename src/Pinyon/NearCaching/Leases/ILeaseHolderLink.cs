using Pinyon.Messages;

namespace Pinyon.NearCaching.Leases;

/// <summary>The connection over which an owner sends near-cache invalidations to the holder of a read lease.</summary>
internal interface ILeaseHolderLink
{
    /// <summary>
    /// Whether the link to the lease holder is closed. If so, invalidations cannot be sent, and a write must wait for
    /// the read lease to expire.
    /// </summary>
    bool IsClosed { get; }

    /// <summary>Returns whether the lease holder may serve copies without knowing of an announced removal.</summary>
    bool MayMiss(RemovalAnnouncement announcement);

    /// <inheritdoc cref="IPeer.SendAsync"/>
    ValueTask<PeerReply> SendAsync(PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken);
}
