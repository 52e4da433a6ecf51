using Pinyon.Messages;
using Pinyon.PubSub;
using Pinyon.ReadLeases;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.KeyEvents;

/// <summary>
/// The owner's side of watching keys: grants watch leases to other members, and tells them when their keys change.
/// <see cref="KeyWatcher"/> explains the protocol.
/// </summary>
/// <param name="isDatabase">Returns whether a group is a database. Watched prefixes apply only to databases.</param>
/// <param name="memory">The limits of the watched keys and of the queues.</param>
/// <param name="views">The source of the current cluster view.</param>
/// <param name="node">The node's shared clocks.</param>
internal sealed class WatchGrantor(
    Func<string, bool> isDatabase, MemoryPlan memory, ViewPublisher views, NodeContext node)
{
    /// <summary>The time after which a lease that is not renewed ends, in milliseconds.</summary>
    private const long ExpirationTimeout = 3 * ReadLeaseTimes.Duration;

    /// <summary>The memory of a watched key apart from its bytes: its dictionary entry and its array header.</summary>
    private const int BytesPerKey = 160;

    private static readonly TimeSpan MaxWriteDelay = TimeSpan.FromMilliseconds(KeyWatcher.RenewalInterval);

    private readonly OrderedLock _lock = new(LockRank.Subscribers);
    private volatile GrantedWatchLease[] _leases = [];

    /// <summary>Whether any member watches this node's keys.</summary>
    public bool IsActive => _leases.Length > 0;

    /// <summary>The memory of the keys that all members together watch, in bytes.</summary>
    public long WatchedBytes => _leases.Sum(static lease => lease.Keys.Bytes);

    /// <summary>Answers another member's <see cref="PeerOperation.WatchKeys"/>.</summary>
    public PeerResult[] Handle(PeerRequest request)
    {
        using (_lock.Enter()) return Array.ConvertAll(request.Items, item => HandleLocked(request, item));
    }

    /// <summary>Tells the members that watch some of the keys that they have changed.</summary>
    /// <inheritdoc cref="IWatchListener.OnKeysChanged" path="/param"/>
    public void OnKeysChanged(string group, ReadOnlySpan<CacheKey> keys, ulong origin)
    {
        ChangeReport? change = null;
        using (_lock.Enter())
        {
            foreach (GrantedWatchLease lease in _leases)
            {
                List<PeerItem>? changes = null;
                foreach (CacheKey key in keys)
                {
                    bool hasPrefix = lease.HasPrefixOf(key) && isDatabase(group);
                    bool isWatched = lease.Keys.Remove(group, key, out _) || hasPrefix;
                    if (!isWatched) continue;
                    change ??= new ChangeReport(origin);
                    (changes ??= []).Add(new PeerItem(key.Copy()) { Detail = change });
                }

                if (changes is not null) SendLocked(lease, group, [.. changes]);
            }
        }
    }

    /// <summary>Tells all watching members that any key of a group may have changed.</summary>
    public void OnGroupChanged(string group)
    {
        using (_lock.Enter())
        {
            foreach (GrantedWatchLease lease in _leases)
            {
                lease.Keys.Clear(group);
                SendLocked(lease, group, [new PeerItem { Detail = new ChangeReport(IsWholeGroup: true) }]);
            }
        }
    }

    /// <summary>
    /// Waits until the watching members have received the changes so far, but at most for a third of a second. The task
    /// never fails.
    /// </summary>
    public async ValueTask WaitForDeliveryAsync()
    {
        const ConfigureAwaitOptions Quietly =
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext;
        GrantedWatchLease[] behind = Array.FindAll(_leases, static lease => !lease.Changes.Completion.IsCompleted);
        if (behind.Length == 0) return;

        var delivered = Task.WhenAll(behind.Select(static lease => lease.Changes.Completion));
        await delivered.WaitAsync(MaxWriteDelay, node.TimeProvider).ConfigureAwait(Quietly);
    }

    /// <summary>Ends all leases. Their holders learn of it at their next renewal.</summary>
    public void RevokeAll() => Revoke(static _ => true);

    /// <summary>Ends the leases that have not been renewed.</summary>
    public void Tick()
    {
        if (IsActive) Revoke(lease => node.Time.Now - lease.RenewedAt > ExpirationTimeout);
    }

    private PeerResult HandleLocked(PeerRequest request, in PeerItem item)
    {
        ClusterView view = views.Current;
        if (view.FindLink(request.Header.Sender) is not { } link) return new PeerResult(PeerStatus.NotFound);

        GrantedWatchLease? lease = Array.Find(_leases, each => each.Link == link);
        if (item.Detail is WatchLeaseRenewal { Bytes: <= KeyWatcher.MaxPrefixListBytes } renewal)
        {
            lease ??= AddLeaseLocked(link);
            lease.RenewedAt = node.Time.Now;
            lease.Prefixes = [.. renewal.Prefixes.Decode().Take(KeyWatcher.MaxPrefixes).Select(key => key.Copy())];
            return new PeerResult(PeerStatus.Ok) { Detail = lease.Grant };
        }

        // Only a renewal starts a lease, because a lease without the holder's prefixes would miss their changes.
        if (lease is null) return new PeerResult(PeerStatus.NotFound);
        bool isServed = item.Detail is KeyWatch watch
            && view.IsServing(item.Key.WithSlot(SlotMapping.Create(watch.SlotSource, request.Group)).Slot);
        if (!isServed) return new PeerResult(PeerStatus.NotFound) { Detail = lease.Grant };

        while (WatchedBytes > memory.WatchedKeyBytes) EvictLocked(_leases.MaxBy(each => each.Keys.Bytes)!);
        lease.Keys.Add(request.Group, item.Key.Copy(), value: true);
        return new PeerResult(PeerStatus.Ok) { Detail = lease.Grant };
    }

    private GrantedWatchLease AddLeaseLocked(MemberLink link)
    {
        ulong number = node.Clock.Next();
        var changes = new LinkQueue(
            link, PeerOperation.ReportChanges, KeyWatcher.RequestTimeout, memory.QueueBytes, views, node)
        {
            OnCompleted = results =>
            {
                if (results is null) Revoke(each => each.Grant.Number == number);
            },
        };
        var lease = new GrantedWatchLease(link, number, changes);
        _leases = [.. _leases, lease];
        return lease;
    }

    // Reports evicted keys as changed, so that the holder does not rely on them any longer.
    private void EvictLocked(GrantedWatchLease lease)
    {
        foreach ((string group, CacheKey key) in lease.Keys.ChooseVictims(minCount: 1))
        {
            lease.Keys.Remove(group, key, out _);
            SendLocked(lease, group, [new PeerItem(key) { Detail = new ChangeReport() }]);
        }
    }

    private void SendLocked(GrantedWatchLease lease, string group, ReadOnlySpan<PeerItem> changes)
    {
        if (lease.Changes.IsFull) Revoke(each => each == lease);
        else lease.Changes.Enqueue(group, changes);
    }

    private void Revoke(Predicate<GrantedWatchLease> condition)
    {
        using (_lock.Enter()) _leases = Array.FindAll(_leases, lease => !condition(lease));
    }

    /// <summary>The keys and prefixes that one member watches, and the changes that it has not confirmed yet.</summary>
    private sealed class GrantedWatchLease(MemberLink link, ulong number, LinkQueue changes)
    {
        public MemberLink Link => link;

        public WatchLeaseGrant Grant { get; } = new(number);

        public LinkQueue Changes => changes;

        public WatchTable<bool> Keys { get; } = new(BytesPerKey);

        public CacheKey[] Prefixes { get; set; } = [];

        public long RenewedAt { get; set; }

        public bool HasPrefixOf(in CacheKey key)
        {
            foreach (CacheKey prefix in Prefixes)
            {
                if (key.Bytes.Span.StartsWith(prefix.Bytes.Span)) return true;
            }

            return false;
        }
    }
}
