using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Messages;
using Pinyon.Migration.Transfer;
using Pinyon.Routing;
using Pinyon.Timing;

namespace Pinyon.Migration;

/// <summary>
/// Prevents data resurrection: stops a member that returns after a long outage from reintroducing entries that were
/// removed while it was away, and whose tombstones no longer exist.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="sources">The groups whose entries may have to be dropped.</param>
/// <param name="tombstoneLifetime">The lifetime of a tombstone, in milliseconds.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class ResurrectionGuard(
    ViewPublisher views, IEnumerable<IMigrationSource> sources, long tombstoneLifetime, NodeContext node)
    : IViewObserver
{
    // A member that returns after a long outage must drop its entries that are older than the tombstone lifetime.
    // Younger entries can stay: if one was removed, its tombstone still exists. But the member may not know about its
    // own outage, because it was frozen or its member list did not change. The other members therefore report the
    // outage in every request and reply that negotiates a slot migration, so the report arrives before any entries are
    // transferred.
    //
    // After a network partition, each side reports an outage of the other. If both sides dropped their entries, one
    // node's outage would empty the whole cluster. So each report carries a rank that reflects the size of the sender's
    // side, and only the side with the lower rank drops its entries:
    //
    //   partition rank = members on this side (15 bits) | low bits of its ring checksum as a tie-breaker (16 bits)
    //
    // When there are many removals, the store evicts tombstones early, so even a short outage can bring removed entries
    // back. A member that has evicted tombstones therefore warns the returning owner before it migrates slots back. If
    // the owner was on the lower-ranked side, it drops the entries that it had in those slots before the outage.

    private const int TieBreakerBits = 16;

    /// <summary>The maximum number of tracked outages. When it is reached, the oldest outage is discarded.</summary>
    private const int MaxTrackedOutages = 1_024;

    /// <summary>How long after a member's return its outage is still reported to it, in milliseconds.</summary>
    private const long ReportWindow = 60_000;

    /// <summary>
    /// How long fallback nodes may serve a member's slots before it is removed from the member list, in milliseconds.
    /// </summary>
    private const long MaxSuspicionTime = 30_000;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, Outage> _outages = [];
    private readonly long _startedAt = node.Time.Now;

    /// <summary>
    /// For each group, the slots whose entries were dropped after a warning, and the time of the latest drop.
    /// </summary>
    private readonly Dictionary<string, (SlotSet Slots, long At)> _dropped = [];

    private uint _partitionRank;

    /// <summary>
    /// The time at which this node was last known to have no outdated entries, in milliseconds: its start, its latest
    /// drop, or a view in which it served no slots.
    /// </summary>
    private long _freshAt = node.Time.Now;

    /// <summary>The number of members whose outages are being tracked.</summary>
    public int Count
    {
        get
        {
            lock (_lock) return _outages.Count;
        }
    }

    /// <summary>
    /// Returns this node's partition rank if the member's outage lasted longer than the tombstone lifetime, or 0
    /// otherwise.
    /// </summary>
    public uint GetOutageReport(string member)
    {
        lock (_lock) return GetOutageDurationLocked(member) > tombstoneLifetime ? _partitionRank : 0;
    }

    /// <summary>
    /// Handles a member's report that this node had a long outage. If this node was on the smaller side, drops all
    /// entries that are older than the tombstone lifetime. A <paramref name="partitionRank"/> of 0 means no report.
    /// </summary>
    public void OnOutageReport(string member, uint partitionRank)
    {
        if (partitionRank == 0) return;
        ClusterView view = views.Current;
        int members = view.Members.Length + (view.FindLink(member) is null ? 1 : 0);
        lock (_lock)
        {
            bool isSmaller = GetOutageDurationLocked(member) > ReportWindow
                ? _partitionRank < partitionRank
                : 2 * (partitionRank >> TieBreakerBits) >= members;
            if (!isSmaller || node.Time.Now - _freshAt <= tombstoneLifetime) return;
            _freshAt = node.Time.Now;
            foreach (IMigrationSource source in sources) source.DropUpTo(SlotSet.All, GetVersionAgo(tombstoneLifetime));
        }

        views.ReadLeases.Renumber(); // Invalidate the dropped entries in other members' near caches.
        NodeLog.DroppedEntriesAfterOutage(node.Logger, member);
    }

    /// <summary>
    /// Returns the warnings to send to a returning member: one for each group in which tombstones in
    /// <paramref name="slots"/> were dropped early during the member's outage.
    /// </summary>
    public IEnumerable<MigrationRequest> GetWarnings(string member, SlotSet slots)
    {
        if (FindRecentOutage(member) is not { } outage) return [];
        long outageDuration = node.Time.Now - outage.RemovedAt;
        return
            from source in sources
            let unsafeSlots =
                source.GetSlotsWithDroppedTombstones(slots, GetVersionAgo(outageDuration + MaxSuspicionTime))
            where !unsafeSlots.IsEmpty
            select new MigrationRequest(unsafeSlots)
            {
                Group = source.Name,
                OutageMilliseconds = outageDuration,
                PartitionRank = outage.MinPartitionRank,
            };
    }

    /// <summary>
    /// Decides which slots this node must clear in response to another member's warning about dropped tombstones.
    /// </summary>
    /// <returns>
    /// The subset of <paramref name="slots"/> to clear. Each slot is returned only once, because other members may have
    /// sent its entries since.
    /// </returns>
    public SlotSet AcceptWarning(in MigrationRequest warning, SlotSet slots)
    {
        long now = node.Time.Now;
        bool isSmaller = FindRecentOutage(warning.Sender) is { } outage
            ? outage.MinPartitionRank < warning.PartitionRank
            : 2 * (warning.PartitionRank >> TieBreakerBits) >= views.Current.Members.Length;
        lock (_lock)
        {
            bool startedBeforeOutage = now - _startedAt > warning.OutageMilliseconds;
            string group = warning.Group;
            if (!isSmaller || !startedBeforeOutage || FindSource(group) is null) return SlotSet.Empty;

            foreach (string expired in _dropped.Keys.Where(name => now - _dropped[name].At > ReportWindow).ToArray())
            {
                _dropped.Remove(expired);
            }

            SlotSet before = _dropped.TryGetValue(group, out var last) ? last.Slots : SlotSet.Empty;
            _dropped[group] = (before | slots, now);
            return slots - before;
        }
    }

    /// <summary>
    /// Drops the entries in <paramref name="slots"/> that were written before the outage that
    /// <paramref name="warning"/> reports.
    /// </summary>
    public void DropOutdatedEntries(MigrationRequest warning, SlotSet slots) =>
        FindSource(warning.Group)?.DropUpTo(slots, GetVersionAgo(warning.OutageMilliseconds));

    void IViewObserver.OnViewChanging(ClusterView before, ClusterView after)
    {
        if (before.Members == after.Members) return;
        long now = node.Time.Now;
        lock (_lock)
        {
            // A node that has migrated all of its slots has no outdated entries.
            if (before.ServedSlots.IsEmpty) _freshAt = now;
            uint partitionRank = ((uint)after.Members.Length << TieBreakerBits) | (ushort)after.RingChecksum;
            foreach (MemberLink link in before.Links.Where(link => after.FindLink(link.Member.Name) is null))
            {
                if (_outages.Count == MaxTrackedOutages)
                {
                    _outages.Remove(_outages.MinBy(each => each.Value.RemovedAt).Key);
                }

                _outages[link.Member.Name] = new Outage(now, ReturnedAt: null, partitionRank);
            }

            foreach ((string name, Outage outage) in _outages.ToArray())
            {
                if (now - outage.ReturnedAt > ReportWindow) _outages.Remove(name);
                if (outage.ReturnedAt is not null) continue;
                _outages[name] = after.FindLink(name) is null
                    ? outage with { MinPartitionRank = Math.Min(outage.MinPartitionRank, partitionRank) }
                    : outage with { ReturnedAt = now };
            }

            // While a partition heals, members return one at a time, and must not increase the rank of this side.
            bool isHealing = _outages.Values.Any(each => each.ReturnedAt - each.RemovedAt > ReportWindow);
            if (isHealing && after.Members.Length >= before.Members.Length) return;
            _partitionRank = partitionRank;
        }
    }

    private IMigrationSource? FindSource(string group) => sources.FirstOrDefault(source => source.Name == group);

    private Outage? FindRecentOutage(string member)
    {
        lock (_lock) return GetOutageDurationLocked(member) == 0 ? null : _outages[member];
    }

    private ulong GetVersionAgo(long milliseconds) =>
        HybridClock.Subtract(node.Clock.Now, TimeSpan.FromMilliseconds(milliseconds));

    /// <summary>
    /// Returns the duration in milliseconds of a member's current or recently ended outage, or 0 if there is none.
    /// </summary>
    private long GetOutageDurationLocked(string member)
    {
        if (!_outages.TryGetValue(member, out Outage? times)) return 0;
        long end = times.ReturnedAt ?? node.Time.Now;
        return node.Time.Now - end > ReportWindow ? 0 : end - times.RemovedAt;
    }

    /// <summary>A period during which a member was missing from this node's member list.</summary>
    /// <param name="RemovedAt">The time at which the member was removed from the list.</param>
    /// <param name="ReturnedAt">The time at which the member returned, or null if it is still missing.</param>
    /// <param name="MinPartitionRank">The lowest partition rank that this node had during the outage.</param>
    private sealed record Outage(long RemovedAt, long? ReturnedAt, uint MinPartitionRank);
}
