using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Observation;
using Pinyon.Routing;
using Pinyon.Versions;

namespace Pinyon.Handoff;

/// <summary>
/// Prevents data resurrection: stops a member that returns after a long outage from reintroducing entries that were
/// removed while it was away, and whose tombstones no longer exist.
/// </summary>
/// <param name="views">Publishes the cluster view.</param>
/// <param name="sources">The groups whose entries may have to be dropped.</param>
/// <param name="tombstoneLife">The lifetime of a tombstone, in milliseconds.</param>
/// <param name="node">The shared services of this node.</param>
internal sealed class Absences(
    ViewPublisher views, IReadOnlyList<ISlotSource> sources, long tombstoneLife, NodeContext node)
    : IViewObserver
{
    // A returning member may not know about its own outage, because it was frozen or its member list did not change.
    // The other members therefore report the outage in every import request, migration request and reply to those, one
    // of which precedes any transfer of entries. The returning member then drops its entries that are older than the
    // tombstone lifetime. Younger entries can stay, because the tombstones for their removal still exist.
    //
    // After a network partition, each side reports an outage of the other. If both sides dropped their entries, one
    // node's outage would empty the whole cluster. So each report carries the rank of the sender's side, and only the
    // side with the lower rank drops its entries:
    //
    //   partition rank = members on this side (15 bits) | low bits of its ring checksum as a tie-breaker (16 bits)
    //
    // When there are many removals, tombstones are dropped early, so even a short outage is unsafe. In that case a
    // member sends a warning before it migrates slots back to the returning owner. If the owner was on the lower-ranked
    // side, it drops the entries that it had in those slots before the outage.

    private const int RingBits = 16;

    /// <summary>The maximum number of tracked outages. When it is reached, the oldest outage is discarded.</summary>
    private const int MostAbsent = 1_024;

    /// <summary>How long after a member's return its outage is still reported to it, in milliseconds.</summary>
    private const long ReturnTime = 60_000;

    /// <summary>
    /// How long fallback nodes may serve a member's slots before it is removed from the member list, in milliseconds.
    /// </summary>
    private const long LongestSuspicion = 30_000;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, Absence> _absent = [];
    private readonly long _startedAt = node.Time.Now;

    /// <summary>
    /// For each group, the slots whose entries were dropped after a warning, and the time of the latest drop.
    /// </summary>
    private readonly Dictionary<string, (SlotSet Slots, long At)> _dropped =
        sources.ToDictionary(source => source.Name, _ => (SlotSet.Empty, 0L));

    private uint _side;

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
            lock (_lock) return _absent.Count;
        }
    }

    /// <summary>
    /// Returns this node's partition rank if the member's outage lasted longer than the tombstone lifetime, or 0
    /// otherwise.
    /// </summary>
    public uint SideWithout(string member)
    {
        lock (_lock) return AbsenceLocked(member) > tombstoneLife ? _side : 0;
    }

    /// <summary>
    /// Handles a member's report that this node had a long outage. If this node was on the smaller side, drops all
    /// entries that are older than the tombstone lifetime. A <paramref name="side"/> of 0 means no report.
    /// </summary>
    public void Hear(string member, uint side)
    {
        if (side == 0) return;
        ClusterView view = views.Current;
        int members = view.Members.Length + (view.Find(member) is null ? 1 : 0);
        lock (_lock)
        {
            bool isSmaller = AbsenceLocked(member) > ReturnTime ? _side < side : 2 * (side >> RingBits) >= members;
            if (!isSmaller || node.Time.Now - _freshAt <= tombstoneLife) return;
            _freshAt = node.Time.Now;
            foreach (ISlotSource source in sources) source.DropUpTo(SlotSet.All, Ago(tombstoneLife));
        }

        views.Leases.Renumber(); // Invalidate other members' near-cache copies of the dropped entries.
        NodeLog.WasAway(node.Logger, member);
    }

    /// <summary>
    /// Returns the warnings to send to a returning member: one for each group in which tombstones in
    /// <paramref name="slots"/> were dropped early during the member's outage.
    /// </summary>
    public IEnumerable<SlotGive> WarningsOf(string member, SlotSet slots)
    {
        if (RecentAbsenceOf(member) is not { } absence) return [];
        long away = node.Time.Now - absence.GoneAt;
        return
            from source in sources
            let forgotten = source.ForgottenSince(slots, Ago(away + LongestSuspicion))
            where !forgotten.IsEmpty
            select new SlotGive(forgotten) { Group = source.Name, Away = away, Side = absence.LeastSide };
    }

    /// <summary>
    /// Decides which slots this node must clear in response to another member's warning about dropped tombstones.
    /// </summary>
    /// <returns>
    /// The subset of <paramref name="slots"/> to clear. Each slot is returned only once, because other members may have
    /// sent its entries since.
    /// </returns>
    public SlotSet Heed(in SlotGive warning, SlotSet slots)
    {
        long now = node.Time.Now;
        bool isSmaller = RecentAbsenceOf(warning.Sender) is { } absence
            ? absence.LeastSide < warning.Side
            : 2 * (warning.Side >> RingBits) >= views.Current.Members.Length;
        lock (_lock)
        {
            bool wasThere = now - _startedAt > warning.Away;
            if (!isSmaller || !wasThere || !_dropped.TryGetValue(warning.Group, out var last)) return SlotSet.Empty;
            SlotSet before = now - last.At > ReturnTime ? SlotSet.Empty : last.Slots;
            _dropped[warning.Group] = (before | slots, now);
            return slots - before;
        }
    }

    /// <summary>
    /// Drops the entries in <paramref name="slots"/> that were written before the outage that
    /// <paramref name="warning"/> reports.
    /// </summary>
    public void Drop(SlotGive warning, SlotSet slots) =>
        sources.First(source => source.Name == warning.Group).DropUpTo(slots, Ago(warning.Away));

    void IViewObserver.Changing(ClusterView before, ClusterView after)
    {
        if (before.Members == after.Members) return;
        long now = node.Time.Now;
        lock (_lock)
        {
            // A node that has migrated all of its slots has no outdated entries.
            if (before.Mine.IsEmpty) _freshAt = now;
            uint side = ((uint)after.Members.Length << RingBits) | (ushort)after.Ring;
            foreach (MemberLink link in before.Links.Where(link => after.Find(link.Member.Name) is null))
            {
                if (_absent.Count == MostAbsent) _absent.Remove(_absent.MinBy(each => each.Value.GoneAt).Key);
                _absent[link.Member.Name] = new Absence(now, BackAt: null, side);
            }

            foreach ((string name, Absence absence) in _absent.ToArray())
            {
                if (now - absence.BackAt > ReturnTime) _absent.Remove(name);
                if (absence.BackAt is not null) continue;
                _absent[name] = after.Find(name) is null
                    ? absence with { LeastSide = Math.Min(absence.LeastSide, side) }
                    : absence with { BackAt = now };
            }

            // While a partition heals, members return one at a time, and must not increase the rank of this side.
            bool isHealing = _absent.Values.Any(each => each.BackAt - each.GoneAt > ReturnTime);
            if (isHealing && after.Members.Length >= before.Members.Length) return;
            _side = side;
        }
    }

    private Absence? RecentAbsenceOf(string member)
    {
        lock (_lock) return AbsenceLocked(member) == 0 ? null : _absent[member];
    }

    private ulong Ago(long milliseconds) =>
        HybridClock.Subtract(node.Clock.Now, TimeSpan.FromMilliseconds(milliseconds));

    /// <summary>
    /// Returns the duration in milliseconds of a member's current or recently ended outage, or 0 if there is none.
    /// </summary>
    private long AbsenceLocked(string member)
    {
        if (!_absent.TryGetValue(member, out Absence? times)) return 0;
        long end = times.BackAt ?? node.Time.Now;
        return node.Time.Now - end > ReturnTime ? 0 : end - times.GoneAt;
    }

    /// <summary>A period during which a member was missing from this node's member list.</summary>
    /// <param name="GoneAt">The time at which the member was removed from the list.</param>
    /// <param name="BackAt">The time at which the member returned, or null if it is still missing.</param>
    /// <param name="LeastSide">The lowest partition rank that this node had during the outage.</param>
    private sealed record Absence(long GoneAt, long? BackAt, uint LeastSide);
}
