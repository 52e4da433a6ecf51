using System.Collections.Concurrent;
using Pinyon.Cluster.Leases;
using Pinyon.Peers;

namespace Pinyon.Cluster;

/// <summary>
/// Renews this node's read leases in the background. Lookups normally renew a lease as a side effect, but no lookups
/// are sent while the near cache serves all reads.
/// </summary>
internal sealed class LeaseRenewals(ViewPublisher views, NodeContext node) : IAsyncDisposable
{
    private static readonly TimeSpan AnswerTime = TimeSpan.FromMilliseconds(LeaseTimes.Length / 3);

    private readonly ConcurrentDictionary<MemberLink, Task> _underWay = new();
    private readonly CancellationTokenSource _ended = new();

    /// <summary>
    /// Sends a renewal request to each owner whose read lease is in use and due for renewal. Call this several times
    /// per third of the lease duration.
    /// </summary>
    public void Tick()
    {
        ClusterView view = views.Current;
        foreach ((MemberLink link, Task last) in _underWay)
        {
            if (last.IsCompleted) _underWay.TryRemove(link, out _);
        }

        foreach (MemberLink link in view.Links)
        {
            if (link.Held.Tick(view.Ring, node.Time.Now) && !_underWay.ContainsKey(link))
            {
                _underWay[link] = RenewAsync(view, link);
            }
        }
    }

    public ValueTask DisposeAsync()
    {
        _ended.Cancel();
        return new ValueTask(Task.WhenAll(_underWay.Values));
    }

    private async Task RenewAsync(ClusterView view, MemberLink link)
    {
        long sentAt = node.Time.Now;
        var header = new PeerHeader(view.Ring, node.Clock.Now, Final: false, NotAfter: 0)
        {
            Holder = view.Self.Name,
            AsksLease = true,
        };
        try
        {
            PeerReply reply = await link.AskAsync(
                new PeerRequest(PeerOperation.Renew, PinyonNodeOptions.DefaultGroup, header, []),
                AnswerTime,
                _ended.Token);
            if (reply.Lease != 0 && reply.Ring == view.Ring)
            {
                link.Held.Take(view.Ring, new LeaseGrant(reply.Lease, reply.LeaseTime), sentAt, node.Time.Now);
            }
        }
        catch (Exception fault) when (fault is PeerException or OperationCanceledException)
        {
            // The next tick retries the renewal. If the lease expires first, its near-cache entries become invalid and
            // reads go to the owner.
        }
    }
}
