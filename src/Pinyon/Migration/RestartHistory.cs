using System.Runtime.InteropServices;
using Pinyon.Cluster;
using Pinyon.Timing;

namespace Pinyon.Migration;

/// <summary>
/// Records when each member went down and when it restarted, in order to determine which members still have the entries
/// of a failed member.
/// </summary>
internal sealed class RestartHistory(MonotonicTime time)
{
    // Suppose that two of three members, a and b, are killed and restart at about the same time. Member b follows a in
    // a slot's preference list and would normally restore a's entries, but b is empty too. Only the third member has
    // the entries, and it can infer that from the order of events:
    //
    //   a goes down    b goes down    b restarts    a restarts: b started after a went down, so b is empty
    //
    // A restarted member asks the other members for its slots. A member that becomes reachable again without asking was
    // only partitioned or frozen, and still has all of its entries.

    private const long RestartDetectionWindow = 5_000;

    private readonly Lock _lock = new();

    /// <summary>
    /// The history of each member. It is keyed by name rather than by link, because a member that restarts with a new
    /// run ID gets a new link.
    /// </summary>
    private readonly Dictionary<string, MemberHistory> _members = [];

    /// <summary>Records that a member has gone down or has become reachable again.</summary>
    public void OnLinkChanged(MemberLink link)
    {
        lock (_lock)
        {
            MemberHistory history = _members.GetValueOrDefault(link.Member.Name);
            bool isDown = link.State is LinkState.Down;
            bool isNewOutage = history.DownSince == 0
                || (history.ReturnedAt != 0 && time.Now - history.ReturnedAt > RestartDetectionWindow);
            _members[link.Member.Name] = isDown
                ? history with { DownSince = isNewOutage ? time.Now : history.DownSince, ReturnedAt = 0 }
                : history with { ReturnedAt = history.ReturnedAt == 0 ? time.Now : history.ReturnedAt };
        }
    }

    /// <summary>Records that a member has restarted, as shown by an import request with a new run ID.</summary>
    public void RecordRestart(MemberLink link)
    {
        lock (_lock) _members[link.Member.Name] = new MemberHistory(StartedAt: time.Now, DownSince: 0, ReturnedAt: 0);
    }

    /// <summary>
    /// Returns the time at which a member went down, if it is still down or returned so recently that it may be
    /// restarting. Returns 0 otherwise.
    /// </summary>
    public long GetDownSince(MemberLink link)
    {
        lock (_lock)
        {
            MemberHistory history = _members.GetValueOrDefault(link.Member.Name);
            return history.ReturnedAt != 0 && time.Now - history.ReturnedAt > RestartDetectionWindow
                ? 0
                : history.DownSince;
        }
    }

    /// <summary>
    /// Returns true if a member cannot supply the entries of another, failed member: it is down too, or it restarted
    /// after <paramref name="otherDownSince"/>.
    /// </summary>
    public bool LacksEntries(MemberLink link, long otherDownSince)
    {
        if (link.State is LinkState.Down || GetDownSince(link) != 0) return true;
        lock (_lock)
        {
            return otherDownSince != 0 && _members.GetValueOrDefault(link.Member.Name).StartedAt >= otherDownSince;
        }
    }

    /// <summary>Removes the history of members that are no longer in <paramref name="view"/>.</summary>
    public void Prune(ClusterView view)
    {
        lock (_lock)
        {
            foreach (string name in _members.Keys.Where(name => view.FindLink(name) is null).ToArray())
            {
                _members.Remove(name);
            }
        }
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct MemberHistory(long StartedAt, long DownSince, long ReturnedAt);
}
