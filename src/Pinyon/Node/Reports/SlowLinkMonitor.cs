using System.Numerics;
using Pinyon.Diagnostics;
using Pinyon.Views;

namespace Pinyon.Reports;

/// <summary>Finds the members whose replies to this node's pings are slow for several seconds.</summary>
/// <remarks>
/// Requests are no evidence, because they also wait for loaders and replicas. Instead, each round pings one member in
/// turn. After a slow ping, the rounds include that member and a few others until each has been fast several times
/// in a row, so that this node can tell a slow member from being slow itself. A round waits for its replies, so a
/// single pause of any length counts once. Pings are timed from when they were due, so this node also notices its own
/// pauses.
/// </remarks>
internal sealed class SlowLinkMonitor(ViewPublisher views, NodeContext node)
{
    /// <summary>A ping that takes longer is slow.</summary>
    public static readonly TimeSpan Threshold = TimeSpan.FromMilliseconds(50);

    /// <summary>The most members that are pinged in every round. More would add to an overload.</summary>
    public const int MaxWatchedLinks = 6;

    /// <summary>The number of recent pings by which a link is judged.</summary>
    private const int WindowPings = 14;

    private const int FastPingsToRecover = 6;

    /// <summary>The rate of calls to members from which this node is not idle.</summary>
    private const int MinBusyCallsPerSecond = 60;

    /// <summary>The time between the rounds of an idle node that watches no member.</summary>
    private const int IdleIntervalSeconds = 3;

    // The fractional parts of its multiples are evenly spread, so rounds do not synchronize with periodic pauses.
    private const double GoldenRatio = 1.618033988749895;

    private static readonly TimeSpan MinInterval = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan PingTimeout = TimeSpan.FromSeconds(2);

    // Each bit is one ping, the latest in the lowest bit, and is set if the ping was slow.
    private readonly Dictionary<MemberLink, (uint Pings, int FastInARow)> _watched = [];
    private volatile string[] _slowLinks = [];
    private volatile int _nearlySlowLinks;
    private Task _rounds = Task.CompletedTask;
    private long _round;
    private int _idleSeconds;
    private long _countedCalls;
    private TimeSpan _countedAt = node.Time.PreciseNow;

    /// <summary>The sorted names of the members whose pings are slow. The cause may be this node.</summary>
    public IReadOnlyList<string> SlowLinks => _slowLinks;

    /// <summary>A description of the slow links, or null if there are none.</summary>
    public string? Problem => _slowLinks is { Length: > 0 } names
        ? SlowMemberJudge.DescribeOwnView(views.Current.Self.Name, names, _nearlySlowLinks, views.Current.Links.Length)
        : null;

    /// <summary>Whether <see cref="Tick"/> starts rounds. Members without a peer port have nobody to ping.</summary>
    public bool IsEnabled { get; set; }

    /// <summary>Starts a round now and then, unless rounds are running. Call it in a tick, once per second.</summary>
    public void Tick()
    {
        if (!IsEnabled || views.LocalState.IsLeaving) return;
        if (!_rounds.IsCompleted || ++_idleSeconds < IdleIntervalSeconds) return;
        _idleSeconds = 0;
        _rounds = RunRoundsAsync();
        node.Tasks.Observe(_rounds);
    }

    // The first round does not wake the thread pool, whose spinning would be a third of an idle node's processor time.
    private async Task RunRoundsAsync()
    {
        InlineContext.Enter();
        await RunRoundAsync(++_round, dueAt: node.Time.PreciseNow - views.LocalState.Health.LatestDelay);
        while (!views.LocalState.IsLeaving && (WasBusy() || _watched.Count > 0))
        {
            await IoThread.LeaveAsync();
            TimeSpan delay = MinInterval * (1 + (++_round * GoldenRatio % 1));
            TimeSpan dueAt = node.Time.PreciseNow + delay;
            await Task.Delay(delay, node.TimeProvider, node.Tasks.Stopping);
            await RunRoundAsync(_round, dueAt);
            UpdateSlowLinks();
        }

        _slowLinks = [];
    }

    // Returns whether this node has made many calls to members since the previous round.
    private bool WasBusy()
    {
        long calls = node.Counters.PeerCalls.Value - _countedCalls;
        TimeSpan elapsed = node.Time.PreciseNow - _countedAt;
        _countedCalls += calls;
        _countedAt += elapsed;
        return calls >= MinBusyCallsPerSecond * elapsed.TotalSeconds;
    }

    private async Task RunRoundAsync(long round, TimeSpan dueAt)
    {
        MemberLink[] watched = [.. _watched.Keys];

        // Each node starts after itself, so that the nodes of an overloaded cluster do not all watch the same members.
        string self = views.Current.Self.Name;
        MemberLink[] others = [.. views.Current.Links
            .Except(watched)
            .OrderBy(link => string.CompareOrdinal(link.Member.Name, self) < 0)];
        Task<bool?>? routinePing = others.Length > 0 ? IsSlowAsync(others[round % others.Length], dueAt) : null;
        bool?[] results = await Task.WhenAll(watched.Select(link => IsSlowAsync(link, dueAt)));
        foreach ((MemberLink link, bool? isSlow) in watched.Zip(results))
        {
            (uint pings, int fastInARow) = _watched[link];
            fastInARow = isSlow is true ? 0 : fastInARow + 1;
            _watched[link] = (((pings << 1) | (isSlow is true ? 1u : 0u)) % (1u << WindowPings), fastInARow);
            if (isSlow is null || fastInARow == FastPingsToRecover) _watched.Remove(link);
        }

        if (routinePing is null || await routinePing is not true) return;
        int count = Math.Min(others.Length, MaxWatchedLinks - _watched.Count);
        for (int i = 0; i < count; i++) _watched[others[(round + i) % others.Length]] = default;
    }

    // Returns null without a reply. Such a member is unreachable rather than slow, which requests find out.
    private async Task<bool?> IsSlowAsync(MemberLink link, TimeSpan dueAt)
    {
        Task<bool> echo = link.TryEchoAsync();
        bool isCompleted = await echo.CompletesWithinAsync(PingTimeout, node.TimeProvider, CancellationToken.None);
        return isCompleted && await echo ? node.Time.PreciseNow - dueAt > Threshold : null;
    }

    private void UpdateSlowLinks()
    {
        string[] previous = _slowLinks;
        _nearlySlowLinks = _watched.Values.Count(link => BitOperations.PopCount(link.Pings) > WindowPings / 3);
        _slowLinks = [.. _watched.Keys.Where(IsSlow).Select(link => link.Member.Name).Order(StringComparer.Ordinal)];
        if (_slowLinks.Length > previous.Length && Problem is { } problem) NodeLog.SlowMember(node.Logger, problem);
        if (_slowLinks.Length == 0 && previous.Length > 0) NodeLog.NoSlowMember(node.Logger);

        // A link needs fewer slow pings to stay slow than to become slow, so that the result does not flap.
        bool IsSlow(MemberLink link) => BitOperations.PopCount(_watched[link].Pings)
            > (previous.Contains(link.Member.Name, StringComparer.Ordinal) ? WindowPings / 4 : WindowPings / 2);
    }
}
