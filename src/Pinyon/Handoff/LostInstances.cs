using System.Runtime.InteropServices;
using Pinyon.Cluster;
using Pinyon.Versions;

namespace Pinyon.Handoff;

/// <summary>Remembers when members were lost and started anew: who has nothing of what was another one's.</summary>
internal sealed class LostInstances(MonotonicTime time)
{
    // Two of three members are killed, and start again at about the same time. The second one in a slot's order would
    // stand in for the first one, and has nothing either; the third one has all of it. It sees that from the times:
    //
    //   a is lost    b is lost    b starts anew    a starts anew: what b has of a is not older than b
    //
    // One that can be reached again and does not ask for its slots was cut off, or frozen, and still has everything.

    private const long AskingTime = 5_000;

    private readonly Lock _lock = new();

    /// <summary>By name: where members have numbers, one that starts anew gets another link.</summary>
    private readonly Dictionary<string, Times> _all = [];

    /// <summary>A member was lost, or can be reached again.</summary>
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

    /// <summary>A member asks for its slots as another instance than before.</summary>
    public void NoteStart(MemberLink link)
    {
        lock (_lock) _all[link.Member.Name] = new Times(StartedAt: time.Now, LostAt: 0, BackAt: 0);
    }

    /// <summary>When a member was lost, if it is still, or may be starting anew; 0 = it is there.</summary>
    public long LostAt(MemberLink link)
    {
        lock (_lock)
        {
            Times times = _all.GetValueOrDefault(link.Member.Name);
            return times.BackAt != 0 && time.Now - times.BackAt > AskingTime ? 0 : times.LostAt;
        }
    }

    /// <summary>Whether a member is lost too, or has started after another one was lost.</summary>
    public bool IsEmpty(MemberLink link, long otherLostAt)
    {
        if (link.State is LinkState.Down || LostAt(link) != 0) return true;
        lock (_lock) return otherLostAt != 0 && _all.GetValueOrDefault(link.Member.Name).StartedAt >= otherLostAt;
    }

    /// <summary>Forgets members that are gone.</summary>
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
