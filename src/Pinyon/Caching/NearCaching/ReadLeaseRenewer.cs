using System.Collections.Concurrent;
using Pinyon.Messages;
using Pinyon.ReadLeases;
using Pinyon.Views;

namespace Pinyon.NearCaching;

/// <summary>
/// Renews in the background the read leases that allow this node to serve other members' entries from its near cache. A
/// request to the owner normally renews the lease, but no requests are sent while the near cache serves all reads.
/// </summary>
internal sealed class ReadLeaseRenewer(ViewPublisher views, NodeContext node) : IAsyncDisposable
{
    private static readonly TimeSpan RenewalTimeout = TimeSpan.FromMilliseconds(ReadLeaseTimes.RenewalMargin);

    private readonly ConcurrentDictionary<MemberLink, Task> _pendingRenewals = new();
    private readonly CancellationTokenSource _disposed = new();

    /// <summary>
    /// Sends a renewal request to each owner whose read lease is in use and due for renewal. Call this ten times per
    /// second.
    /// </summary>
    public void Tick()
    {
        ClusterView view = views.Current;
        foreach ((MemberLink link, Task renewal) in _pendingRenewals)
        {
            if (renewal.IsCompleted) _pendingRenewals.TryRemove(link, out _);
        }

        foreach (MemberLink link in view.Links)
        {
            if (link.HeldReadLeases.Tick(node.Time.Now) && !_pendingRenewals.ContainsKey(link))
            {
                _pendingRenewals[link] = RenewAsync(view, link);
            }
        }
    }

    public ValueTask DisposeAsync()
    {
        _disposed.Cancel();
        return new ValueTask(Task.WhenAll(_pendingRenewals.Values));
    }

    private async Task RenewAsync(ClusterView view, MemberLink link)
    {
        long sentAt = node.Time.Now;
        var header = new PeerHeader(view.RingChecksum, node.Clock.Now, IsRedirected: false, NotAfter: 0)
        {
            Sender = view.Self.Name,
            UsesNearCache = true,
            RequestsLease = true,
        };
        try
        {
            InlineContext.Enter();
            PeerReply reply = await link.SendAsync(
                new PeerRequest(PeerOperation.RenewReadLease, PinyonNodeOptions.DefaultGroup, header, []),
                RenewalTimeout,
                _disposed.Token);
            var grant = new ReadLeaseGrant(reply.LeaseId, reply.LeaseMilliseconds);
            if (grant.Number != 0) link.HeldReadLeases.ApplyGrant(grant, sentAt, node.Time.Now);
        }
        catch (Exception exception) when (exception is PeerException or OperationCanceledException)
        {
            // Once the lease has expired, reads go to the owner. A client checks for an outage before those reads do.
            InlineContext.Exit();
            if (node.IsClient && link.State is LinkState.Open && exception is PeerException) link.StartProbe();
        }
    }
}
