using System.Collections.Immutable;
using Pinyon.Cluster;
using Pinyon.Cluster.Slots;

namespace Pinyon.Handoff;

/// <summary>Slows the handoff of a join down, so that it leaves the processors and lanes to clients.</summary>
/// <param name="node">This node.</param>
internal sealed class BackgroundPace(NodeContext node) : IViewObserver
{
    // At full speed a pass fills a core at both ends, and requests wait milliseconds behind its calls. In a join one
    // member has all of a slot and answers for it until it has moved, so there is no hurry. Only the first pass to a
    // new member is slow, and not in these cases:
    //
    //   this node leaves                            it loses what it has not brought in time
    //   the receiver answers for the slots too      the two can differ until the pass is over
    //   the receiver was cut off for long           what its side has written is hidden until then (Absences)
    //   a member is down, or has just gone          the refill of replicas waits for this pass
    //   members change                              the next handoff waits for this pass
    //   a minute has passed                         spare replicas last only five (SpareReplicas)

    /// <summary>A quarter of a millisecond of work.</summary>
    public const int EntriesPerCall = 64;

    private const long Minute = 60_000;

    /// <summary>An entry takes as long as copying this many bytes.</summary>
    private const int EntryCost = 2 << 10;

    /// <summary>15,000 short entries a second, or 28 MB of entries of 10 KB.</summary>
    private const long BytesPerSecond = 32 << 20;

    private readonly Pace _pace = new(BytesPerSecond, node.TimeProvider);
    private readonly Lock _lock = new();

    /// <summary>Names of the members that get slots of this node by a join, until the first pass to them. In a large
    /// cluster the ring's cap also moves slots to existing members.</summary>
    private readonly HashSet<string> _receivers = [];

    private ImmutableArray<Member> _members = [];
    private long _lastGone = -Minute;
    private long _slowUntil;

    public bool Applies => node.Time.Now < Volatile.Read(ref _slowUntil) && !node.IsLeaving;

    /// <summary>Decides whether the next pass is slow.</summary>
    /// <param name="moves">What it brings.</param>
    /// <param name="planned">The view by which it was planned.</param>
    public void Begin(SlotMoves moves, ClusterView planned)
    {
        string[] names = [.. moves.All.Select(move => move.To.Member.Name)];
        lock (_lock)
        {
            long now = node.Time.Now;
            bool isSlow = _receivers.IsSupersetOf(names) && planned.Members == _members
                && now - _lastGone >= Minute && !planned.Links.Any(IsInTrouble);
            _receivers.ExceptWith(names);
            Volatile.Write(ref _slowUntil, isSlow ? now + Minute : 0);
        }
    }

    /// <summary>A member is not new: it returns after a split.</summary>
    public void NoteReturn(MemberLink link)
    {
        lock (_lock) _receivers.Remove(link.Member.Name);
    }

    /// <summary>Lets the rest of the pass move at full speed.</summary>
    public void End()
    {
        lock (_lock) Volatile.Write(ref _slowUntil, 0);
    }

    /// <summary>Waits for the turn of a call.</summary>
    public Task WaitAsync(int entries, long bytes) =>
        _pace.PayAsync(bytes + ((long)entries * EntryCost), CancellationToken.None);

    // Before the view is published: a pass may begin as soon as it is.
    void IViewObserver.Changing(ClusterView before, ClusterView after)
    {
        if (before.Members == after.Members) return;
        lock (_lock)
        {
            _members = after.Members;
            Volatile.Write(ref _slowUntil, 0);
            if (before.Links.Any(link => link.Member.Weight > 0 && after.Find(link.Member.Name) is null))
            {
                _lastGone = node.Time.Now;
                _receivers.Clear();
            }
            else if (after.Links.Any(IsNew))
            {
                _receivers.UnionWith(after.Links.Where(GetsSlots).Select(link => link.Member.Name));
            }
        }

        bool IsNew(MemberLink link) => before.Find(link.Member.Name) is null;

        bool GetsSlots(MemberLink link) =>
            !(after.OwnedBy(link) & (IsNew(link) ? before.Mine : before.Mine & before.Owned)).IsEmpty;
    }

    void IViewObserver.Noticed(MemberLink link)
    {
        if (IsInTrouble(link)) End();
    }

    private static bool IsInTrouble(MemberLink link) => link.State is LinkState.Down || !link.Missed.Owed.IsEmpty;
}
