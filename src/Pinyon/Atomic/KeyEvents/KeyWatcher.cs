using System.Diagnostics.CodeAnalysis;
using Pinyon.Groups;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.PubSub;
using Pinyon.ReadLeases;
using Pinyon.Views;

namespace Pinyon.KeyEvents;

/// <summary>
/// Watches keys and key prefixes at their owners, so that this node's clients can cache values. The
/// <see cref="Listener"/> is told of every change, or else that changes may have been missed.
/// </summary>
internal sealed class KeyWatcher(GroupRegistry groups, long maxQueueBytes, ViewPublisher views, NodeContext node)
{
    // This node holds a watch lease from each owner whose keys it watches. A watch lease follows the rule of a read
    // lease: as long as its number is unchanged, the owner has reported every change, or is about to.
    //
    //   this node                          owner (WatchGrantor)
    //   renew, with all prefixes ────────► start or extend lease 7
    //   watch k ─────────────────────────► record k
    //   read k ──────────────────────────►
    //                                      write k
    //   tell the listener ◄─────────────── k has changed; forget k
    //
    // The owner ends the lease if a report fails, if too many reports are queued, or if its slots change. This node
    // renews three times per second. When a request fails or a reply has another number, all watches count as lost.
    //
    // The read leases of near caches cannot do this job: owners record only key hashes for them, for ten seconds, and
    // report neither expirations nor prefixes.

    /// <summary>The maximum number of prefixes that one node watches. Owners compare each with every write.</summary>
    public const int MaxPrefixes = 128;

    /// <summary>The maximum length of a watched prefix, in bytes.</summary>
    public const int MaxPrefixLength = PeerItem.MaxPrefixLength;

    /// <summary>The time between two renewals of a watch lease, in milliseconds.</summary>
    public const long RenewalInterval = ReadLeaseTimes.Duration / 3;

    /// <summary>The size of the largest <see cref="NameList"/> of prefixes.</summary>
    public const int MaxPrefixListBytes = MaxPrefixes * (sizeof(ushort) + PeerItem.MaxPrefixLength);

    /// <summary>The time after which an unanswered request ends a watch lease.</summary>
    public static readonly TimeSpan RequestTimeout = TimeSpan.FromMilliseconds(ReadLeaseTimes.Duration);

    private readonly OrderedLock _lock = new(LockRank.Watches);
    private readonly Dictionary<MemberLink, HeldWatchLease> _leases = [];

    private NameList _prefixes = NameList.Empty;
    private long _missReportedAt;

    public IWatchListener? Listener { get; set; }

    /// <summary>Watches a key until it changes once. Read the key only after the task has completed.</summary>
    /// <param name="groupName">The key's group.</param>
    /// <param name="key">The key, whose bytes must stay unchanged.</param>
    /// <returns>False if the key cannot be watched now, for example because its owner is unreachable.</returns>
    public async ValueTask<bool> WatchAsync(string groupName, CacheKey key)
    {
        if (groups.Find(groupName) is not { } group) return false;
        int slot = key.WithSlot(group.SlotMapping).Slot;
        ClusterView view = views.Current;
        if (view.IsServing(slot)) return true;
        bool isOwnerChosen = view.ChooseTarget(slot, out MemberLink? link) == 0;
        if (!isOwnerChosen || link is null || link.State is LinkState.Down) return false;

        HeldWatchLease lease;
        LinkQueue.Ticket ticket;
        using (_lock.Enter())
        {
            lease = GetLeaseLocked(link);
            if (lease.Requests.IsFull) return false;
            if (lease.Number == 0 && lease.Renewal.IsCompleted) RenewLocked(lease);
            var watch = new PeerItem(key) { Detail = new KeyWatch(group.SlotMapping.Source) };
            ticket = lease.Requests.Enqueue(group.Name, watch);
        }

        // Never continue on the caller's stack, which may hold the listener's lock.
        PeerResult[]? results = await ticket.Results.ConfigureAwait(
            ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.ContinueOnCapturedContext);
        PeerResult? result = results?[ticket.Index];

        // The near cache can have a value that the owner had evicted or reloaded before it recorded the watch.
        group.NearCache?.Cache.Invalidate(key.StoreKey, node.Time.Now);
        using (_lock.Enter())
        {
            return result is { Status: PeerStatus.Ok } && WatchLeaseGrant.NumberOf(result) == lease.Number;
        }
    }

    /// <summary>
    /// Replaces the watched prefixes, which apply to all databases. The task completes when the reachable owners have
    /// them, and never fails.
    /// </summary>
    [SuppressMessage("Usage", "MA0100", Justification = OrderedLock.TaskOutlivesLock)]
    public Task WatchPrefixesAsync(IReadOnlyCollection<CacheKey> prefixes)
    {
        using (_lock.Enter())
        {
            HeldWatchLease[] leases = [.. views.Current.Links.Select(GetLeaseLocked)];
            _prefixes = NameList.Of(prefixes);
            foreach (HeldWatchLease lease in leases) RenewLocked(lease);
            return Task.WhenAll(leases.Select(static lease => lease.Renewal));
        }
    }

    /// <summary>Answers an owner's <see cref="PeerOperation.ReportChanges"/>.</summary>
    /// <param name="group">This node's storage of the request's group, or null if it has none.</param>
    /// <param name="request">The changes, in order.</param>
    public PeerResult[] Handle(LocalGroup? group, PeerRequest request)
    {
        List<CacheKey> keys = [];
        for (int i = 0; i < request.Items.Length; i++)
        {
            PeerItem item = request.Items[i];
            var change = (ChangeReport)item.Detail!;
            if (change.IsWholeGroup)
            {
                Listener?.OnGroupChanged(request.Group);
            }
            else
            {
                group?.NearCache?.Cache.Invalidate(item.Key.StoreKey, node.Time.Now);
                keys.Add(item.Key);
            }

            // Report consecutive keys with the same origin together.
            bool isLast = i == request.Items.Length - 1 || request.Items[i + 1].Detail != change;
            if (!isLast || keys.Count == 0) continue;
            Listener?.OnKeysChanged(request.Group, [.. keys], change.Origin);
            keys.Clear();
        }

        return Array.ConvertAll(request.Items, static _ => new PeerResult(PeerStatus.Ok));
    }

    /// <summary>Ends the lease from a member that is down, because its keys are now read elsewhere.</summary>
    public void OnLinkDown(MemberLink link) => SetNumber(link, number: 0);

    /// <summary>Renews the leases that are due, and drops those that are no longer needed.</summary>
    public void Tick()
    {
        if (Listener is not { } listener) return;
        bool hasLostWatches = false;
        bool hasMissedChanges = false;
        using (_lock.Enter())
        {
            bool isActive = listener.IsActive;
            if (isActive && _prefixes.Bytes > 0)
            {
                foreach (MemberLink link in views.Current.Links) GetLeaseLocked(link);
            }

            long now = node.Time.Now;
            foreach ((MemberLink link, HeldWatchLease lease) in _leases)
            {
                if (!isActive)
                {
                    // Nobody relies on the lease. Its last request must not reach the owner after a successor's first.
                    if (lease.Requests.Completion.IsCompleted) _leases.Remove(link);
                    continue;
                }

                if (link.IsClosed)
                {
                    _leases.Remove(link);
                    hasLostWatches |= lease.Number != 0;
                    continue;
                }

                if (lease.Renewal.IsCompleted && now - lease.RenewedAt >= RenewalInterval) RenewLocked(lease);

                // An unreachable owner can still accept writes from other members, unless its process has exited.
                hasMissedChanges |= lease is { Number: 0, HasGap: true } && !link.RefusesConnections;
            }

            hasMissedChanges &= now - _missReportedAt >= ReadLeaseTimes.Duration;
            if (hasMissedChanges) _missReportedAt = now;
        }

        if (hasLostWatches) listener.OnWatchesLost();
        else if (hasMissedChanges) listener.OnPrefixChangesMissed();
    }

    private HeldWatchLease GetLeaseLocked(MemberLink link)
    {
        if (_leases.TryGetValue(link, out HeldWatchLease? existing)) return existing;
        var requests = new LinkQueue(link, PeerOperation.WatchKeys, RequestTimeout, maxQueueBytes, views, node)
        {
            OnCompleted = results => OnReply(link, results),
        };
        var lease = new HeldWatchLease(requests) { HasGap = _prefixes.Bytes > 0 };
        _leases.Add(link, lease);
        return lease;
    }

    private void RenewLocked(HeldWatchLease lease)
    {
        var renewal = new PeerItem { Detail = new WatchLeaseRenewal(_prefixes) };
        lease.RenewedAt = node.Time.Now;
        lease.Renewal = lease.Requests.Enqueue(PinyonNodeOptions.DefaultGroup, renewal).Results;
    }

    private void OnReply(MemberLink link, PeerResult[]? results) =>
        SetNumber(link, WatchLeaseGrant.NumberOf(results?[^1]));

    // Records the number of the lease that a member grants now, or 0 if it grants none.
    private void SetNumber(MemberLink link, ulong number)
    {
        bool hasLostWatches;
        bool hasClosedGap;
        using (_lock.Enter())
        {
            if (!_leases.TryGetValue(link, out HeldWatchLease? lease)) return;
            hasLostWatches = lease.Number != 0 && lease.Number != number;
            hasClosedGap = lease.HasGap && number != 0;
            lease.Number = number;
            lease.HasGap = number == 0;
        }

        if (hasLostWatches) Listener?.OnWatchesLost();
        else if (hasClosedGap) Listener?.OnPrefixChangesMissed();
    }

    /// <summary>The watch lease that this node holds from one owner, or is trying to get.</summary>
    private sealed class HeldWatchLease(LinkQueue requests)
    {
        public LinkQueue Requests => requests;

        /// <summary>The number that the owner has given the lease, or 0 while this node has no lease.</summary>
        public ulong Number { get; set; }

        /// <summary>Whether clients may rely on prefixes that the owner does not watch.</summary>
        public bool HasGap { get; set; }

        public long RenewedAt { get; set; }

        public Task Renewal { get; set; } = Task.CompletedTask;
    }
}
