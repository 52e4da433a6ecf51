using System.Collections.Immutable;
using Pinyon.Cluster;
using Pinyon.Cluster.Slots;

namespace Pinyon.Handoff;

/// <summary>
/// Throttles the slot migration to a joining member, so that the migration does not take CPU time and peer connection
/// capacity from client requests.
/// </summary>
/// <param name="node">The shared services of this node.</param>
internal sealed class BackgroundPace(NodeContext node) : IViewObserver
{
    // An unthrottled migration saturates one core on both nodes, and client requests wait for milliseconds behind its
    // calls. A join is not urgent, because the source has all of a slot's entries and serves the slot until it has
    // migrated. Only the first migration to a new member is throttled, and not in these cases:
    //
    //   this node is leaving                      entries that are not migrated in time are lost
    //   the target also serves the slots          the two nodes can disagree until the migration completes
    //   the target returns after a long outage    writes from its side stay invisible until then (Absences)
    //   a member is down or has just left         the replica resync is waiting for this migration
    //   the membership changes                    the next migration is waiting for this one
    //   the migration has run for a minute        spare replicas are retained for only five (SpareReplicas)

    /// <summary>
    /// The maximum number of entries in one throttled call, which is about a quarter of a millisecond of work.
    /// </summary>
    public const int EntriesPerCall = 64;

    private const long Minute = 60_000;

    /// <summary>
    /// The fixed cost charged for each entry, in bytes. Processing an entry takes about as long as copying this many
    /// bytes.
    /// </summary>
    private const int EntryCost = 2 << 10;

    /// <summary>
    /// The throttled rate, which allows about 15,000 small entries per second, or 28 MB per second of 10 KB entries.
    /// </summary>
    private const long BytesPerSecond = 32 << 20;

    private readonly Pace _pace = new(BytesPerSecond, node.TimeProvider);
    private readonly Lock _lock = new();

    /// <summary>
    /// The names of the members that gain slots from this node because of a join, until the first migration to them
    /// starts. In a large cluster, the hash ring's load cap also moves slots to existing members.
    /// </summary>
    private readonly HashSet<string> _receivers = [];

    private ImmutableArray<Member> _members = [];
    private long _lastGone = -Minute;
    private long _slowUntil;

    public bool Applies => node.Time.Now < Volatile.Read(ref _slowUntil) && !node.IsLeaving;

    /// <summary>Decides whether the migration that is about to start is throttled.</summary>
    /// <param name="moves">The slots to migrate and their targets.</param>
    /// <param name="planned">The cluster view from which the migration was planned.</param>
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

    /// <summary>
    /// Exempts a member from throttling, because it is returning after a network partition rather than joining.
    /// </summary>
    public void NoteReturn(MemberLink link)
    {
        lock (_lock) _receivers.Remove(link.Member.Name);
    }

    /// <summary>Lifts the throttle for the rest of the current migration.</summary>
    public void End()
    {
        lock (_lock) Volatile.Write(ref _slowUntil, 0);
    }

    /// <summary>Waits until the throttled rate allows a call with the given number of entries and bytes.</summary>
    public Task WaitAsync(int entries, long bytes) =>
        _pace.PayAsync(bytes + ((long)entries * EntryCost), CancellationToken.None);

    // This runs before the view is published, because a migration can start immediately afterwards.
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
