using System.Collections.Immutable;
using Pinyon.Cluster;
using Pinyon.Timing;

namespace Pinyon.Migration.Transfer;

/// <summary>
/// Throttles the slot migration to a joining member, so that the migration does not take CPU time and peer connection
/// capacity from client requests.
/// </summary>
/// <param name="node">The shared services of this node.</param>
internal sealed class MigrationThrottle(NodeContext node) : IViewObserver
{
    // An unthrottled migration saturates one core on both nodes, and delays client requests by milliseconds. A
    // migration to a joining member is not urgent, because the source keeps serving each slot until it has migrated.
    // Only the first migration to a new member is throttled. Even that one runs at full speed in these cases:
    //
    //   case                                      reason
    //   this node is leaving                      entries that are not migrated in time are lost
    //   the target also serves the slots          the two nodes can disagree until the migration completes
    //   the target returns after a long outage    writes from its side stay invisible until the migration completes
    //   a member is down or has just left         its replicas are restored only after this migration
    //   the membership changes                    the next migration is waiting for this one
    //   the migration has run for a minute        former replicas keep their copies for only five minutes

    /// <summary>
    /// The maximum number of entries in one throttled call, which is about a quarter of a millisecond of work.
    /// </summary>
    public const int MaxEntriesPerCall = 64;

    private const long Minute = 60_000;

    /// <summary>
    /// The fixed cost charged for each entry, in bytes. Processing an entry takes about as long as copying this many
    /// bytes.
    /// </summary>
    private const int EntryCostBytes = 2 << 10;

    /// <summary>
    /// The throttled rate, which allows about 15,000 small entries per second, or 28 MB per second of 10 KB entries.
    /// </summary>
    private const long BytesPerSecond = 32 << 20;

    private readonly ByteRateLimiter _rateLimiter = new(BytesPerSecond, node.TimeProvider);
    private readonly Lock _lock = new();

    /// <summary>
    /// The names of the members that gain slots from this node because of a join, until the first migration to them
    /// starts. In a large cluster, the hash ring's load cap also moves slots to existing members.
    /// </summary>
    private readonly HashSet<string> _joinTargets = [];

    private ImmutableArray<Member> _members = [];
    private long _lastDepartureAt = -Minute;
    private long _throttledUntil;

    public bool IsActive => node.Time.Now < Volatile.Read(ref _throttledUntil) && !node.IsLeaving;

    /// <summary>Decides whether the migration that is about to start is throttled.</summary>
    /// <param name="plan">The slots to migrate and their targets.</param>
    /// <param name="planned">The cluster view from which the migration was planned.</param>
    public void Begin(MigrationPlan plan, ClusterView planned)
    {
        string[] names = [.. plan.Migrations.Select(move => move.Target.Member.Name)];
        lock (_lock)
        {
            long now = node.Time.Now;
            bool isThrottled = _joinTargets.IsSupersetOf(names) && planned.Members == _members
                && now - _lastDepartureAt >= Minute && !planned.Links.Any(IsDownOrNeedsResync);
            _joinTargets.ExceptWith(names);
            Volatile.Write(ref _throttledUntil, isThrottled ? now + Minute : 0);
        }
    }

    /// <summary>
    /// Exempts a member from throttling, because it is returning after a network partition rather than joining.
    /// </summary>
    public void Exempt(MemberLink link)
    {
        lock (_lock) _joinTargets.Remove(link.Member.Name);
    }

    /// <summary>Lifts the throttle for the rest of the current migration.</summary>
    public void Lift()
    {
        lock (_lock) Volatile.Write(ref _throttledUntil, 0);
    }

    /// <summary>Waits until the throttled rate allows a call with the given number of entries and bytes.</summary>
    public Task WaitAsync(int entries, long bytes) =>
        _rateLimiter.ThrottleAsync(bytes + ((long)entries * EntryCostBytes), CancellationToken.None);

    // This runs before the view is published, because a migration can start immediately afterwards.
    void IViewObserver.OnViewChanging(ClusterView before, ClusterView after)
    {
        if (before.Members == after.Members) return;
        lock (_lock)
        {
            _members = after.Members;
            Volatile.Write(ref _throttledUntil, 0);
            if (before.Links.Any(link => link.Member.Weight > 0 && after.FindLink(link.Member.Name) is null))
            {
                _lastDepartureAt = node.Time.Now;
                _joinTargets.Clear();
            }
            else if (after.Links.Any(IsNew))
            {
                _joinTargets.UnionWith(after.Links.Where(GainsSlots).Select(link => link.Member.Name));
            }
        }

        bool IsNew(MemberLink link) => before.FindLink(link.Member.Name) is null;

        bool GainsSlots(MemberLink link) =>
            !(after.GetSlotsAssignedTo(link)
                & (IsNew(link) ? before.ServedSlots : before.ServedSlots & before.AssignedSlots)).IsEmpty;
    }

    void IViewObserver.OnLinkChanged(MemberLink link)
    {
        if (IsDownOrNeedsResync(link)) Lift();
    }

    private static bool IsDownOrNeedsResync(MemberLink link) =>
        link.State is LinkState.Down || !link.Hints.ResyncSlots.IsEmpty;
}
