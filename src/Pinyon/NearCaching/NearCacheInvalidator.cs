using System.Collections.Concurrent;
using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.NearCaching.Leases;

namespace Pinyon.NearCaching;

/// <summary>
/// Invalidates a group's entries in other members' near caches and in L1 caches: before a write is applied, and after a
/// load has replaced an entry.
/// </summary>
/// <param name="group">The group's name.</param>
/// <param name="table">Tracks which members have which keys in their near caches.</param>
/// <param name="changeCounters">
/// The per-key change counters, which invalidate objects in this node's own L1 cache.
/// </param>
/// <param name="views">The source of the current cluster view and the granted read leases.</param>
/// <param name="node">The node's shared clocks and counters.</param>
internal sealed class NearCacheInvalidator(
    string group, TrackingTable table, KeyChangeCounters changeCounters, ViewPublisher views, NodeContext node)
    : IAsyncDisposable
{
    // This is the invalidation step of a write (see WritePipeline): stop granting the keys, then send invalidations to
    // all lease holders in parallel. If a holder does not reply within a third of the lease duration, its read lease is
    // no longer renewed, and the write waits for the lease to expire. By then the holder's own clock has invalidated
    // its entries, and that lease cannot be used again. A write therefore waits at most one and a third lease
    // durations.
    //
    // Loads are not covered by the read-your-writes guarantee, so they use the reverse order. The loaded value is
    // stored immediately, and the old near-cache entries are invalidated in the background: after one round trip, or
    // when the lease of an unresponsive holder expires.

    private static readonly TimeSpan AcknowledgementTimeout = TimeSpan.FromMilliseconds(ReadLeaseTimes.Duration / 3);

    private readonly ConcurrentDictionary<Task, bool> _backgroundInvalidations = new();
    private readonly CancellationTokenSource _shutdown = new();

    /// <summary>The number of invalidation messages that have been sent to lease holders.</summary>
    public StripedCounter Invalidations { get; } = new();

    /// <summary>
    /// Invalidates the near-cache entries for the keys that are about to be written, and blocks new grants for those
    /// keys. Apply the write before disposing the returned scope.
    /// </summary>
    public ValueTask<NearCacheWriteScope> BeginWriteAsync(PeerItem[] items)
    {
        var write = NearCacheWriteScope.Begin(table, items, node.Time.Now);
        changeCounters.Increment(items);
        return write.Holders == 0 ? new(write) : InvalidateAsync(write, ToKeyItems(items), CancellationToken.None);
    }

    /// <summary>
    /// Invalidates all near-cache entries of the group before a clear or a tag removal, and blocks new grants until the
    /// returned scope is disposed.
    /// </summary>
    public ValueTask<NearCacheWriteScope> BeginWriteAllAsync()
    {
        var write = NearCacheWriteScope.BeginAll(table, node.Time.Now);
        changeCounters.Increment([]);
        return write.Holders == 0 ? new(write) : InvalidateAsync(write, keys: [], CancellationToken.None);
    }

    /// <summary>
    /// Starts invalidating the near-cache entries of a key whose value a load has replaced. Does not wait for the lease
    /// holders.
    /// </summary>
    public void InvalidateAfterLoad(in CacheKey key)
    {
        changeCounters.Increment(key);

        // Skip the invalidation if the key has no lease holders. Readers of the old entry were registered before they
        // read it (see TrackingTable), so this check cannot miss them.
        if (table.GetHolders(key.Hash, node.Time.Now) == 0) return;

        Task invalidation = InvalidateInBackgroundAsync(key);
        _backgroundInvalidations[invalidation] = true;
        _ = invalidation.ContinueWith(
            completed => _backgroundInvalidations.TryRemove(completed, out _),
            CancellationToken.None,
            TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default);
    }

    public ValueTask DisposeAsync()
    {
        _shutdown.Cancel();
        return new ValueTask(Task.WhenAll(_backgroundInvalidations.Keys));
    }

    private static PeerItem[] ToKeyItems(PeerItem[] items) =>
        [.. items.Select(item => new PeerItem(item.Key))];

    private async Task InvalidateInBackgroundAsync(CacheKey key)
    {
        PeerItem[] items = [new(key)];
        try
        {
            using NearCacheWriteScope scope = await InvalidateAsync(
                NearCacheWriteScope.Begin(table, items, node.Time.Now), items, _shutdown.Token);
        }
        catch (OperationCanceledException)
        {
            // The node is shutting down. The read leases that it granted expire on their own.
        }
    }

    // Sends an invalidation to every lease holder of the write, and waits for all of them. Each message lists all the
    // keys, so one acknowledgement covers every key that the holder may have.
    private async ValueTask<NearCacheWriteScope> InvalidateAsync(
        NearCacheWriteScope write, PeerItem[] keys, CancellationToken cancellationToken)
    {
        try
        {
            IReadOnlyList<GrantedLease> holders = views.ReadLeases.GetActiveLeases(write.Holders, node.Time.Now);
            Invalidations.Add(holders.Count);
            await Task.WhenAll(holders.Select(holder => InvalidateAsync(holder, keys, cancellationToken)));
            return write;
        }
        catch
        {
            write.Abandon();
            throw;
        }
    }

    private async Task InvalidateAsync(
        GrantedLease holder, PeerItem[] keys, CancellationToken cancellationToken)
    {
        if (await TrySendInvalidationAsync(holder, keys).WaitAsync(cancellationToken)) return;
        node.Counters.LeaseWaits.Add(1);
        await node.Time.DelayUntilAsync(holder.StopRenewing(), cancellationToken);
    }

    private async Task<bool> TrySendInvalidationAsync(GrantedLease holder, PeerItem[] keys)
    {
        if (holder.Link is not { IsClosed: false } link) return false;

        var header = new PeerHeader(views.Current.RingChecksum, node.Clock.Now, IsFinal: false, NotAfter: 0);
        try
        {
            PeerReply reply = await link.SendAsync(
                new PeerRequest(PeerOperation.Invalidate, group, header, keys),
                AcknowledgementTimeout,
                CancellationToken.None);
            return reply.Results.All(static result => PeerOperation.Invalidate.IsValidResult(default, result.Status));
        }
        catch (PeerException)
        {
            return false;
        }
    }
}
