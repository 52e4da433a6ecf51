namespace Pinyon.Views;

/// <summary>Finds the other members that keep crashing. This class is thread-safe.</summary>
/// <remarks>
/// A crash is counted when a member reports with a new run ID, although its previous process never announced a leave.
/// A partition or a pause keeps the run ID. Times are milliseconds of the monotonic clock.
/// </remarks>
internal sealed class CrashHistory
{
    /// <summary>The maximum number of tracked members. Beyond it, the one that was silent longest is dropped.</summary>
    public const int MaxMembers = 1_024;

    /// <summary>The maximum number of crashes that are recorded for one member.</summary>
    public const int MaxCrashes = 100;

    /// <summary>The number of crashes within <see cref="Window"/> from which a member is in a crash loop.</summary>
    public const int MinLoopCrashes = 3;

    /// <summary>How long a crash counts. Kubernetes delays each restart by up to five minutes.</summary>
    public static readonly TimeSpan Window = TimeSpan.FromMinutes(20);

    private readonly OrderedLock _lock = new();
    private readonly Dictionary<string, MemberRun> _members = new(StringComparer.Ordinal);

    /// <summary>Records which process of a member is running, and whether it is leaving gracefully.</summary>
    public void Record(string member, ulong runId, bool isLeaving, long now)
    {
        using (_lock.Enter())
        {
            bool isKnown = _members.TryGetValue(member, out MemberRun known);
            _members[member] = new MemberRun(runId, isLeaving, now, isKnown ? known.GetCrashes(runId, now) : [])
            {
                FollowsCrash = isKnown && (runId == known.RunId ? known.FollowsCrash : !known.IsLeaving),
            };
            if (_members.Count > MaxMembers) _members.Remove(_members.MinBy(each => each.Value.SeenAt).Key);
        }
    }

    /// <summary>Returns whether a member's latest process has replaced one that crashed.</summary>
    public bool FollowsCrash(string member)
    {
        using (_lock.Enter()) return _members.GetValueOrDefault(member).FollowsCrash;
    }

    /// <summary>Returns the number of recent crashes of each member that is in a crash loop, by name.</summary>
    public Dictionary<string, int> FindCrashLoops(long now)
    {
        long since = now - (long)Window.TotalMilliseconds;
        using (_lock.Enter())
        {
            return _members
                .Select(each => KeyValuePair.Create(each.Key, each.Value.Crashes.Count(crash => crash.Time > since)))
                .Where(each => each.Value >= MinLoopCrashes)
                .ToDictionary(StringComparer.Ordinal);
        }
    }

    private sealed record Crash(ulong RunId, long Time);

    /// <summary>A member's latest process, and the crashes of its earlier processes, oldest first.</summary>
    private readonly record struct MemberRun(ulong RunId, bool IsLeaving, long SeenAt, Crash[] Crashes)
    {
        public bool FollowsCrash { get; init; }

        /// <summary>Returns the crashes, given that the process <paramref name="runId"/> is running now.</summary>
        public Crash[] GetCrashes(ulong runId, long now) =>
            runId == RunId || IsLeaving ? Crashes : AddCrash(runId, now);

        // Two running processes with one name replace each other in turns. The one that is back has not crashed.
        private Crash[] AddCrash(ulong runningId, long now) =>
            [.. Crashes.Where(crash => crash.RunId != runningId).TakeLast(MaxCrashes - 1), new Crash(RunId, now)];
    }
}
