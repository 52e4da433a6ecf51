using Pinyon.Messages;
using Pinyon.ReadLeases;

namespace Pinyon.Views;

/// <summary>A member's state for one connection of a client. This class is thread-safe.</summary>
/// <remarks>
/// The read lease belongs to the connection. A client that reconnects gets another one, and writes wait for the
/// previous lease to expire.
/// </remarks>
/// <param name="peer">Sends requests to the client.</param>
/// <param name="lease">The read lease that this node grants to the client.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class ClientNodeLink(IPeer peer, GrantedReadLease lease, NodeContext node) : IReadLeaseHolderLink
{
    private long _heartbeatAt = node.Time.Now;
    private ulong _informedSince;
    private volatile bool _isResponsive = true;
    private volatile bool _hasLocalCache = true;
    private volatile bool _isClosed;

    public GrantedReadLease Lease => lease;

    public bool IsClosed => _isClosed;

    /// <summary>False from a request that the client did not answer until its next reply or heartbeat.</summary>
    public bool IsResponsive => _isResponsive;

    /// <summary>Sends requests whose failure does not make the client count as unresponsive.</summary>
    public IPeer Peer => peer;

    /// <summary>Whether the client has a near cache or L1, and must therefore learn of removals.</summary>
    public bool HasLocalCache => _hasLocalCache;

    /// <summary>The time since the client's last heartbeat.</summary>
    public TimeSpan Silence => TimeSpan.FromMilliseconds(node.Time.Now - Volatile.Read(ref _heartbeatAt));

    /// <summary>Records a <see cref="PeerOperation.GetTopology"/> request.</summary>
    public void OnHeartbeat(bool hasLocalCache)
    {
        Volatile.Write(ref _heartbeatAt, node.Time.Now);
        _isResponsive = true;
        _hasLocalCache = hasLocalCache;
        if (!hasLocalCache) lease.Release();
    }

    /// <summary>Records that the client may not know the removals that have been announced so far.</summary>
    public void MarkUninformed() => Atomic.Raise(ref _informedSince, node.Clock.Next());

    public bool MayMiss(RemovalAnnouncement announcement)
    {
        bool isInformed =
            announcement.SentAt > Volatile.Read(ref _informedSince) && node.Clock.IsPlausible(announcement.SentAt);
        return _isClosed ? lease.IsActive(node.Time.Now) : !isInformed;
    }

    public async ValueTask<PeerReply> SendAsync(
        PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            PeerReply reply = await peer.SendAsync(request, timeout, cancellationToken);
            node.Clock.Observe(reply.Clock);
            _isResponsive = true;
            return reply;
        }
        catch (PeerException)
        {
            _isResponsive = false;
            throw;
        }
    }

    /// <summary>
    /// Sends a request, and waits briefly for the reply unless the client has failed to answer the previous request. A
    /// frozen client therefore causes only one delay. The task never fails.
    /// </summary>
    public async Task NotifyAsync(PeerRequest request)
    {
        // No writer waits for a client without a local cache, but a leaving member does.
        bool waits = _isResponsive && (_hasLocalCache || request.Operation is PeerOperation.UpdateTopology);
        Task<bool> confirmation = TrySendAsync(request);
        bool isConfirmed = waits && await confirmation;
        if (!isConfirmed) MarkUninformed();
    }

    /// <summary>Closes the connection. The read lease stays valid until it expires.</summary>
    public void Close()
    {
        lease.Retire();
        if (!Interlocked.Exchange(ref _isClosed, true)) peer.Dispose();
    }

    private async Task<bool> TrySendAsync(PeerRequest request)
    {
        try
        {
            using PeerReply reply =
                await SendAsync(request, ReadLeaseTimes.AcknowledgementTimeout, CancellationToken.None);
            return reply.Results is [{ Status: PeerStatus.Ok }];
        }
        catch (PeerException)
        {
            return false;
        }
    }
}
