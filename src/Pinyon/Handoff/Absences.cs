using Pinyon.Cluster;
using Pinyon.Cluster.Slots;
using Pinyon.Observation;
using Pinyon.Routing;
using Pinyon.Versions;

namespace Pinyon.Handoff;

/// <summary>Keeps a member that was off the list for longer than a tombstone lives from bringing back what was removed
/// during that time (R7, R8).</summary>
/// <param name="views">The cluster.</param>
/// <param name="sources">The groups.</param>
/// <param name="tombstoneLife">In milliseconds.</param>
/// <param name="node">This node.</param>
internal sealed class Absences(
    ViewPublisher views, IReadOnlyList<ISlotSource> sources, long tombstoneLife, NodeContext node)
    : IViewObserver
{
    // The member itself may not know that it was away: it was frozen, or kept its list. So the others say it, in every
    // take and give and in the answers to them, one of which comes before any entry moves. It then drops what is older
    // than a tombstone's life. What is younger stays, because a removal of it is still known.
    //
    // After a split each side says so of the other one, and if both dropped, one node's absence would empty the
    // cluster. So they say how large their side is, and only the smaller one drops:
    //
    //   side = members that stayed together (15 bits) | end of their ring's fingerprint (16 bits), for a tie
    //
    // Many removals make tombstones go early, also during a short absence. Then a member that brings slots back warns
    // their owner first, which drops what it has had there since before it was lost, if its side was the smaller one.

    private const int RingBits = 16;

    /// <summary>Members that are remembered; the one that has been gone longest makes room.</summary>
    private const int MostAbsent = 1_024;

    /// <summary>For how many milliseconds after its return a member learns of its absence.</summary>
    private const long ReturnTime = 60_000;

    /// <summary>For how many milliseconds others may stand in for a member before it goes off the list.</summary>
    private const long LongestSuspicion = 30_000;

    private readonly Lock _lock = new();
    private readonly Dictionary<string, Absence> _absent = [];
    private readonly long _startedAt = node.Time.Now;

    /// <summary>By group: the slots that were dropped after a warning, and when the last ones were.</summary>
    private readonly Dictionary<string, (SlotSet Slots, long At)> _dropped =
        sources.ToDictionary(source => source.Name, _ => (SlotSet.Empty, 0L));

    private uint _side;

    /// <summary>This node has nothing that it got before this time and that could be out of date.</summary>
    private long _freshAt = node.Time.Now;

    /// <summary>The members that are remembered.</summary>
    public int Count
    {
        get
        {
            lock (_lock) return _absent.Count;
        }
    }

    /// <summary>This node's side, if a member was away from it for too long; else 0.</summary>
    public uint SideWithout(string member)
    {
        lock (_lock) return AbsenceLocked(member) > tombstoneLife ? _side : 0;
    }

    /// <summary>Takes a member's <see cref="SideWithout"/> of this node.</summary>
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

        views.Leases.Renumber();   // others may have copies of it
        NodeLog.WasAway(node.Logger, member);
    }

    /// <summary>The offers that warn a member of forgotten removals in some slots: one for each such group.</summary>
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

    /// <summary>Takes one of a member's <see cref="WarningsOf"/> this node.</summary>
    /// <returns>Those of some slots that are to be dropped. Each only once: others may have brought it since.</returns>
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

    /// <summary>Drops what this node has had in some slots since before the absence that a warning names.</summary>
    public void Drop(SlotGive warning, SlotSet slots) =>
        sources.First(source => source.Name == warning.Group).DropUpTo(slots, Ago(warning.Away));

    void IViewObserver.Changing(ClusterView before, ClusterView after)
    {
        if (before.Members == after.Members) return;
        long now = node.Time.Now;
        lock (_lock)
        {
            if (before.Mine.IsEmpty) _freshAt = now;   // it had given everything away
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

            // Members return one by one, and are not of this side.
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

    /// <summary>For how long a member is away, or was until a moment ago.</summary>
    private long AbsenceLocked(string member)
    {
        if (!_absent.TryGetValue(member, out Absence? times)) return 0;
        long end = times.BackAt ?? node.Time.Now;
        return node.Time.Now - end > ReturnTime ? 0 : end - times.GoneAt;
    }

    /// <param name="GoneAt">When the member went off the list.</param>
    /// <param name="BackAt">When it returned.</param>
    /// <param name="LeastSide">The smallest side that this node had without it.</param>
    private sealed record Absence(long GoneAt, long? BackAt, uint LeastSide);
}
