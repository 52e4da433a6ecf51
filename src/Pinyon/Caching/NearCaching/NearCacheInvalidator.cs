using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.ReadLeases;
using Pinyon.Views;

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
    // Before a write is applied (see WriteSequence), this class stops members from caching the keys, and sends
    // invalidations in parallel to all members that have cached them. Each of those members holds a read lease, without
    // which it may not use its copies. If a member does not reply within a third of the lease duration, its lease is no
    // longer renewed, and the write waits for the lease to expire. A write therefore waits at most one and a third
    // lease durations.
    //
    // A load does not wait for invalidations, because only writes must be visible everywhere when they complete. The
    // loaded value is stored immediately, and the old near-cache entries are invalidated in the background.

    private readonly ConcurrentDictionary<Task, bool> _backgroundInvalidations = new();
    private readonly CancellationTokenSource _shutdown = new();

    /// <summary>The number of invalidation messages that have been sent to lease holders.</summary>
    public StripedCounter Invalidations { get; } = new();

    /// <summary>
    /// Invalidates the near-cache entries for the keys that are about to be written, and prevents members from caching
    /// those keys again until the returned scope is disposed. Apply the write before disposing it.
    /// </summary>
    /// <param name="items">The keys, without values or details.</param>
    public ValueTask<NearCacheWriteScope> BeginWriteAsync(PeerItem[] items)
    {
        var write = NearCacheWriteScope.Begin(table, items, node.Time.Now);
        changeCounters.Increment(items);
        return write.Holders == 0 ? new(write) : InvalidateAsync(write, CancellationToken.None);
    }

    /// <summary>
    /// Begins the write of one key like <see cref="BeginWriteAsync"/>, if no member has to be waited for. Call
    /// <see cref="EndWrite"/> after the write.
    /// </summary>
    /// <returns>False if a member has the key in its near cache. The write has then not begun.</returns>
    public bool TryBeginWrite(in CacheKey key)
    {
        if (!table.TryBeginWrite(key.Hash, node.Time)) return false;
        changeCounters.Increment(key.Hash);
        return true;
    }

    /// <summary>
    /// Invalidates this node's own L1 copy of a key, for a write that ends before the key's lock is released.
    /// </summary>
    /// <returns>False if another member has a copy. Nothing has then changed.</returns>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryInvalidateLocked(ulong keyHash)
    {
        if (!table.TryCountWriteLocked(keyHash, node.Time)) return false;
        changeCounters.Increment(keyHash);
        return true;
    }

    /// <summary>Allows members to cache a key again after <see cref="TryBeginWrite"/>.</summary>
    public void EndWrite(in CacheKey key) => table.EndWrite(key.Hash, invalidatedHolders: 0);

    /// <summary>
    /// Invalidates all copies of this node's entries in the given slots, including those in its own L1 cache. Members
    /// cannot cache further entries until the returned scope is disposed.
    /// </summary>
    public ValueTask<NearCacheWriteScope> BeginSlotWriteAsync(SlotSet slots)
    {
        var write = NearCacheWriteScope.Begin(table, slots, only: null, node.Time.Now);
        changeCounters.Slots.Record(slots & views.Current.ServedSlots);
        return InvalidateAsync(write, CancellationToken.None);
    }

    /// <summary>Waits until no node serves a copy that this node has granted so far in the given slots.</summary>
    public async Task InvalidateSlotsAsync(SlotSet slots) => (await BeginSlotWriteAsync(slots)).Dispose();

    /// <summary>Ends this node's own copies, and starts invalidating all copies that it has granted.</summary>
    public void InvalidateAll()
    {
        changeCounters.Slots.Record(SlotSet.All);
        node.Tasks.Observe(InvalidateSlotsAsync(SlotSet.All));
    }

    /// <summary>
    /// Invalidates all copies that this node has granted to the lease holders that do not know of a removal by tag or
    /// prefix. Members cannot cache further entries until the returned scope is disposed.
    /// </summary>
    public ValueTask<NearCacheWriteScope> BeginRemovalAsync(GrantedReadLease[] uninformedHolders)
    {
        if (uninformedHolders.Length == 0) return default;
        var write = NearCacheWriteScope.Begin(table, SlotSet.All, uninformedHolders, node.Time.Now);
        return InvalidateAsync(write, CancellationToken.None);
    }

    /// <summary>
    /// Starts invalidating the near-cache entries of a key whose value a load has replaced. Does not wait for the lease
    /// holders.
    /// </summary>
    public void InvalidateAfterLoad(in CacheKey key)
    {
        changeCounters.Increment(key.Hash);
        StartInvalidation(key, isCharged: true);
    }

    /// <summary>
    /// Starts invalidating the other members' copies of a missing key, so that the write of its loaded value need not
    /// wait for them. Only that write counts against the key's balance.
    /// </summary>
    public void InvalidateBeforeLoad(in CacheKey key) => StartInvalidation(key, isCharged: false);

    public ValueTask DisposeAsync()
    {
        _shutdown.Cancel();
        return new ValueTask(Task.WhenAll(_backgroundInvalidations.Keys));
    }

    private void StartInvalidation(in CacheKey key, bool isCharged)
    {
        // Send no invalidation if no member has the key in its near cache. This check cannot miss a member that is
        // reading the old value right now, because members are registered before they read (see TrackingTable).
        if (table.GetHolders(key.Hash, node.Time.Now) == 0) return;

        Task invalidation = InvalidateInBackgroundAsync(key.Copy(), isCharged); // It outlives its request's buffer.
        _backgroundInvalidations[invalidation] = true;
        node.Tasks.Observe(RemoveWhenCompletedAsync(invalidation));
    }

    private async Task RemoveWhenCompletedAsync(Task invalidation)
    {
        try
        {
            await invalidation;
        }
        finally
        {
            _backgroundInvalidations.TryRemove(invalidation, out _);
        }
    }

    private async Task InvalidateInBackgroundAsync(CacheKey key, bool isCharged)
    {
        PeerItem[] items = [new(key)];
        try
        {
            using NearCacheWriteScope scope = await InvalidateAsync(
                NearCacheWriteScope.Begin(table, items, node.Time.Now, isCharged), _shutdown.Token);
        }
        catch (OperationCanceledException)
        {
            // Give up the invalidation, because the node is shutting down. Other members stop using their copies when
            // their read leases expire.
        }
    }

    // Sends an invalidation to every member that has cached any of the written keys, and waits for all of them. Each
    // member gets one message that lists all the keys.
    private async ValueTask<NearCacheWriteScope> InvalidateAsync(
        NearCacheWriteScope write, CancellationToken cancellationToken)
    {
        try
        {
            long now = node.Time.Now;
            IEnumerable<GrantedReadLease> leases = views.ReadLeases.GetLeases(write.Holders);
            if (write.Only is { } only) leases = leases.Intersect(only);
            GrantedReadLease[] holders = [.. leases.Where(lease => lease.TryBeginInvalidation(now))];
            Invalidations.Add(holders.Length);
            await Task.WhenAll(holders.Select(holder => InvalidateAsync(holder, write.Items, now, cancellationToken)));
            return write;
        }
        catch
        {
            write.Abandon();
            throw;
        }
    }

    private async Task InvalidateAsync(
        GrantedReadLease holder, PeerItem[] items, long begunAt, CancellationToken cancellationToken)
    {
        // Nobody waits for an expired lease. Its holder is only told so that its other copies can be used again.
        bool isActive = holder.IsActive(begunAt);
        Task<bool> confirmation = NotifyAsync(holder, items);
        if (!isActive) node.Tasks.Observe(confirmation);
        if (!isActive || await confirmation.WaitAsync(cancellationToken)) return;
        node.Counters.LeaseWaits.Add(1);
        await node.Time.DelayUntilAsync(holder.StopRenewing(), cancellationToken);
    }

    private async Task<bool> NotifyAsync(GrantedReadLease holder, PeerItem[] items)
    {
        bool isConfirmed = await TrySendInvalidationAsync(holder, items);
        holder.EndInvalidation(isConfirmed);
        return isConfirmed;
    }

    private async Task<bool> TrySendInvalidationAsync(GrantedReadLease holder, PeerItem[] items)
    {
        if (holder.Link is not { IsClosed: false } link) return false;

        PeerOperation operation =
            items[0].Detail is SlotInvalidation ? PeerOperation.InvalidateSlots : PeerOperation.Invalidate;
        var header = new PeerHeader(views.Current.RingChecksum, node.Clock.Now, IsRedirected: false, NotAfter: 0);
        try
        {
            PeerReply reply = await link.SendAsync(
                new PeerRequest(operation, group, header, items),
                ReadLeaseTimes.AcknowledgementTimeout,
                CancellationToken.None);
            return reply.Results.All(result => operation.IsValidResult(default, result.Status));
        }
        catch (PeerException)
        {
            return false;
        }
    }
}
