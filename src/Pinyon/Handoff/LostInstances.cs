using System.Runtime.InteropServices;
using Pinyon.Cluster;
using Pinyon.Versions;

namespace Pinyon.Handoff;

/// <summary>
/// Records when each member went down and when it restarted, in order to determine which members still have the entries
/// of a failed member.
/// </summary>
internal sealed class LostInstances(MonotonicTime time)
{
    // Suppose that two of three members, a and b, are killed and restart at about the same time. Member b follows a in
    // a slot's preference list and would normally restore a's entries, but b is empty too. Only the third member has
    // the entries, and it can infer that from the order of events:
    //
    //   a goes down    b goes down    b restarts    a restarts: b started after a went down, so b is empty
    //
    // A member that becomes reachable again without requesting its slots was only partitioned or frozen, and still has
    // all of its entries.

    private const long AskingTime = 5_000;

    private readonly Lock _lock = new();

    /// <summary>
    /// The history of each member. It is keyed by name rather than by link, because a member that restarts with a new
    /// run ID gets a new link.
    /// </summary>
    private readonly Dictionary<string, Times> _all = [];

    /// <summary>Records that a member has gone down or has become reachable again.</summary>
    public void Note(MemberLink link)
    {
        lock (_lock)
        {
            Times times = _all.GetValueOrDefault(link.Member.Name);
            bool isDown = link.State is LinkState.Down;
            bool wasOver = times.LostAt == 0 || (times.BackAt != 0 && time.Now - times.BackAt > AskingTime);
            _all[link.Member.Name] = isDown
                ? times with { LostAt = wasOver ? time.Now : times.LostAt, BackAt = 0 }
                : times with { BackAt = times.BackAt == 0 ? time.Now : times.BackAt };
        }
    }

    /// <summary>Records that a member has restarted, as shown by an import request with a new run ID.</summary>
    public void NoteStart(MemberLink link)
    {
        lock (_lock) _all[link.Member.Name] = new Times(StartedAt: time.Now, LostAt: 0, BackAt: 0);
    }

    /// <summary>
    /// Returns the time at which a member went down, if it is still down or returned so recently that it may be
    /// restarting. Returns 0 otherwise.
    /// </summary>
    public long LostAt(MemberLink link)
    {
        lock (_lock)
        {
            Times times = _all.GetValueOrDefault(link.Member.Name);
            return times.BackAt != 0 && time.Now - times.BackAt > AskingTime ? 0 : times.LostAt;
        }
    }

    /// <summary>
    /// Returns true if a member cannot supply the entries of another, failed member: it is down too, or it restarted
    /// after <paramref name="otherLostAt"/>.
    /// </summary>
    public bool IsEmpty(MemberLink link, long otherLostAt)
    {
        if (link.State is LinkState.Down || LostAt(link) != 0) return true;
        lock (_lock) return otherLostAt != 0 && _all.GetValueOrDefault(link.Member.Name).StartedAt >= otherLostAt;
    }

    /// <summary>Removes the history of members that are no longer in <paramref name="view"/>.</summary>
    public void Keep(ClusterView view)
    {
        lock (_lock)
        {
            foreach (string name in _all.Keys.Where(name => view.Find(name) is null).ToArray()) _all.Remove(name);
        }
    }

    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Times(long StartedAt, long LostAt, long BackAt);
}
