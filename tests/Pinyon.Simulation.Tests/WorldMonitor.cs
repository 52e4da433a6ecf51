using System.Collections.Concurrent;
using Pinyon.Cluster;
using Pinyon.Routing;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>
/// Monitors the nodes of a simulation, and records the periods in which they disagreed or could not reach each other.
/// </summary>
/// <remarks>The monitor polls thousands of times per seed, so a poll must not allocate.</remarks>
internal sealed class WorldMonitor(World world, SimulatedNode[] nodes, HistoryRecorder history, TimeProvider time)
{
    /// <summary>
    /// The max time until a member detects that another is or was lost: a period of silence plus a ping.
    /// </summary>
    private static readonly TimeSpan MaxDetectionTime = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(5);

    /// <summary>The time after a fault within which the cluster must settle.</summary>
    private static readonly TimeSpan CatchUpTimeout = TimeSpan.FromMinutes(1);

    /// <summary>
    /// Keeps slot tables alive. Simulations share a few member names, so later runs need not rebuild the tables.
    /// </summary>
    private static readonly ConcurrentDictionary<ulong, SlotTable> Tables = new();

    private readonly int[] _slots = [.. world.Keys.Select(key => new CacheKey(key).Slot).Distinct()];

    /// <summary>The views by node index. Null for a stopped process.</summary>
    private readonly ClusterView?[] _views = new ClusterView?[nodes.Length];

    private bool _isAnyShared;
    private bool _isInPlace = true;

    /// <summary>When the last slot arrived at its owner, as a timestamp.</summary>
    private long _movedAt;

    /// <summary>Whether lists of members have changed in this world.</summary>
    public bool IsChanging { get; set; }

    /// <summary>A member that has migrated all of its slots, so that stopping it loses nothing.</summary>
    public string? Restarting { get; set; }

    /// <summary>Runs a fault, and records a change in the history if a member considered another one lost.</summary>
    /// <remarks>
    /// In that case a fallback may have served the owner's keys. The read-your-writes guarantee holds again, and
    /// nothing is lost, once all members reach each other and all hints are delivered. A fault that no member detects
    /// does not relax the checks.
    /// </remarks>
    public async Task RunFaultAsync(Func<Task> fault)
    {
        Moment start = history.Now();
        Moment end = start;
        int losses = world.Events.Losses;
        bool wasAnyLost = false;
        TimeSpan calm = default;
        Task over = fault();
        await UntilAsync(() =>
        {
            // A member may have been lost since the last poll. After a membership change, an owner may have missed
            // writes.
            bool isAnyBehind = IsAnyBehind();
            bool isAnyLost = IsAnyLost() || losses != world.Events.Losses || (isAnyBehind && IsChanging);

            // A member that restarts and is then cut off counts as lost until its link opens.
            isAnyLost |= wasAnyLost
                && IsAnyLink(static (link, _) => link is { State: LinkState.Down, HasExited: false });

            // A slot that returns to its owner migrates like any other: its near-cache entries last for one read lease.
            bool mayHaveNearCacheEntries =
                wasAnyLost && time.GetElapsedTime(_movedAt) < world.Scenario.NearCacheStaleWindow;
            if (isAnyLost || isAnyBehind || mayHaveNearCacheEntries || !over.IsCompleted) calm = default;
            if (calm <= Step) end = history.Now(); // the cluster has settled since the last poll
            wasAnyLost |= isAnyLost;
            losses = world.Events.Losses;
            return (calm += Step) >= MaxDetectionTime;
        });
        await over;
        if (wasAnyLost) RecordChange("a member was lost", start, end);
    }

    /// <summary>
    /// Waits until all gossiping members see each other, only its owner serves the slot of each key, and replicas have
    /// received their missed writes.
    /// </summary>
    /// <returns>Whether a member was lost meanwhile.</returns>
    public async Task<bool> WhenSettledAsync()
    {
        if (IsSettled()) return false;
        bool wasAnyLost = false;
        TimeSpan waited = default;
        await UntilAsync(() =>
        {
            wasAnyLost |= IsAnyLost();
            return IsSettled() || (waited += Step) > CatchUpTimeout;
        });
        return waited <= CatchUpTimeout ? wasAnyLost : throw new InvalidOperationException($"Not settled: {this}");
    }

    /// <summary>
    /// Waits until spare replicas have migrated the entries of a lost owner, or are no longer needed.
    /// </summary>
    public Task WhenNoneIsSpareAsync() =>
        UntilAsync(() => !IsAnyBehind()
            && Array.TrueForAll(_views, static view => view?.States.SpareSlots.IsEmpty ?? true));

    /// <summary>Records a period in which two members may have served the same key.</summary>
    public void RecordChange(string what, Moment start, Moment end, bool mayLose = false)
    {
        foreach (string key in world.Scenario.HasPipelines ? world.Keys.SelectMany(Twins.WithTwin) : world.Keys)
        {
            history.Add(key, new Operation
            {
                Client = what,
                Kind = OperationKind.Change,
                Start = start,
                End = end,
                Outcome = mayLose ? OperationOutcome.Unknown : OperationOutcome.Failed,
            });
        }
    }

    /// <summary>
    /// Returns whether a member considers another one lost, or two members serve one slot after such a loss.
    /// </summary>
    public bool IsAnyLost() =>
        IsAnyLink(static (link, restarting) => link.State is LinkState.Down && link.Member.Name != restarting)
        || _isAnyShared;

    /// <summary>Returns whether any replica has missed a write that is not yet delivered.</summary>
    public bool IsAnyBehind() => IsAnyLink(static (link, _) => !link.Hints.IsCaughtUp);

    public override string ToString() => string.Join("; ", _slots.Select(slot =>
        $"slot {slot}: " + string.Join(", ", _views.OfType<ClusterView>().Select(view =>
            $"{view.Self.Name} {view.States[slot]}{(view.IsAssignedOwner(slot) ? " (owner)" : "")}"))))
        + (IsAnyBehind() ? "; a replica is behind" : "");

    private bool IsSettled() => !IsAnyBehind() && _isInPlace;

    private async Task UntilAsync(Func<bool> look)
    {
        var done = new TaskCompletionSource();
        using ITimer timer = time.CreateTimer(_ => Look(), state: null, Step, Step);
        await done.Task;

        void Look()
        {
            if (look()) done.TrySetResult();
        }
    }

    private bool IsAnyLink(Func<MemberLink, string?, bool> condition)
    {
        FollowViews();
        foreach (ClusterView? view in _views)
        {
            foreach (MemberLink link in view?.Links ?? [])
            {
                if (condition(link, Restarting)) return true;
            }
        }

        return false;
    }

    private void FollowViews()
    {
        bool isSame = true;
        for (int i = 0; i < nodes.Length; i++)
        {
            ClusterView? view = nodes[i].Process.IsStopped ? null : nodes[i].Node.View;
            if (view == _views[i]) continue;
            (_views[i], isSame) = (view, false);
            if (view is not null) nodes[i].Process.Trace?.Invoke(MessageText.Of(view));
        }

        if (!isSame) EvaluateSlots([.. _views.OfType<ClusterView>()]);
    }

    private void EvaluateSlots(ClusterView[] views)
    {
        foreach (ClusterView view in views) Tables.TryAdd(view.RingChecksum, view.Slots);
        _isAnyShared = _slots.Any(slot => views.Count(view => view.IsServing(slot)) > 1);
        if (!_isInPlace) _movedAt = time.GetTimestamp();
        _isInPlace = _slots.All(slot => views.All(view => view.IsServing(slot) == view.IsAssignedOwner(slot)))
            && (!world.Scenario.Gossips || views.All(view => view.Members.Length == views.Length
                && views.All(other => other == view || view.FindLink(other.Self.Name) is not null)));
    }
}
