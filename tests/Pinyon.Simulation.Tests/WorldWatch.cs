using System.Collections.Concurrent;
using Pinyon.Cluster;
using Pinyon.Routing;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>Looks into the nodes of a world, and writes down when they did not all agree and reach each other.
/// </summary>
/// <remarks>It looks some thousand times for a seed, so a look allocates nothing.</remarks>
internal sealed class WorldWatch(World world, SimulatedNode[] nodes, HistoryRecorder history, TimeProvider time)
{
    /// <summary>A member notices within this that another one is lost, or was: a silence, and a ping.</summary>
    private static readonly TimeSpan LongestNotice = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(5);

    /// <summary>All is settled within this after a fault has ended (I1, I2, I3).</summary>
    private static readonly TimeSpan LongestCatchUp = TimeSpan.FromMinutes(1);

    /// <summary>Worlds have the same few names. Tables that stay in use are not dealt again for the next one.</summary>
    private static readonly ConcurrentDictionary<ulong, SlotTable> Tables = new();

    private readonly int[] _slots = [.. world.Keys.Select(key => new CacheKey(key).Slot).Distinct()];

    /// <summary>By place; null: its process has ended.</summary>
    private readonly ClusterView?[] _views = new ClusterView?[nodes.Length];

    private bool _isAnyShared;
    private bool _isInPlace = true;

    /// <summary>When the last slot arrived at its owner, as a timestamp.</summary>
    private long _movedAt;

    /// <summary>Whether lists of members have changed in this world.</summary>
    public bool IsChanging { get; set; }

    /// <summary>A member that has given everything away, so that nothing is lost with it.</summary>
    public string? Restarting { get; set; }

    /// <summary>Lives through a fault, and writes down if a member took another one for lost.</summary>
    /// <remarks>
    /// Then a stand-in may have answered in the place of an owner (R6). P3 holds again when all reach each other and
    /// have what was written meanwhile, and nothing is lost. A fault that no member notices changes nothing at all.
    /// </remarks>
    public async Task SufferAsync(Func<Task> fault)
    {
        Moment start = history.Now();
        Moment end = start;
        int losses = world.Events.Losses;
        bool wasAnyLost = false;
        TimeSpan calm = default;
        Task over = fault();
        await UntilAsync(() =>
        {
            // One may have been lost since the last look. Where members have changed, an owner may be behind.
            bool isAnyBehind = IsAnyBehind();
            bool isAnyLost = IsAnyLost() || losses != world.Events.Losses || (isAnyBehind && IsChanging);

            // A member that has restarted, and is cut off then, is lost like any other until its link opens.
            isAnyLost |= wasAnyLost && IsAnyLink(static (link, _) => link is { State: LinkState.Down, HasExited: false });

            // A slot that goes back to its owner changes hands like any other: its copies last for a lease (P3).
            bool mayHaveCopies = wasAnyLost && time.GetElapsedTime(_movedAt) < world.Scenario.CopiesOutlive;
            if (isAnyLost || isAnyBehind || mayHaveCopies || !over.IsCompleted) calm = default;
            if (calm <= Step) end = history.Now();   // it has become calm since the last look
            wasAnyLost |= isAnyLost;
            losses = world.Events.Losses;
            return (calm += Step) >= LongestNotice;
        });
        await over;
        if (wasAnyLost) WriteDown("a member was lost", start, end);
    }

    /// <summary>Waits until all who gossip see each other, the slot of each key is held by its owner alone, and
    /// replicas have what they missed.</summary>
    /// <returns>Whether a member was lost meanwhile.</returns>
    public async Task<bool> WhenSettledAsync()
    {
        if (IsSettled()) return false;
        bool wasAnyLost = false;
        TimeSpan waited = default;
        await UntilAsync(() =>
        {
            wasAnyLost |= IsAnyLost();
            return IsSettled() || (waited += Step) > LongestCatchUp;
        });
        return waited <= LongestCatchUp ? wasAnyLost : throw new InvalidOperationException($"Not settled: {this}");
    }

    /// <summary>Waits until spare replicas have brought what a lost owner had, or are not needed.</summary>
    public Task WhenNoneIsSpareAsync() =>
        UntilAsync(() => !IsAnyBehind() && Array.TrueForAll(_views, static view => view?.States.SpareSlots.IsEmpty ?? true));

    /// <summary>Writes down a time in which a key may have two members that answer for it.</summary>
    public void WriteDown(string what, Moment start, Moment end, bool mayLose = false)
    {
        foreach (string key in world.Keys)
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

    /// <summary>Whether a member takes another one for lost, or two answer for one slot because one of them was.
    /// </summary>
    public bool IsAnyLost() =>
        IsAnyLink(static (link, restarting) => link.State is LinkState.Down && link.Member.Name != restarting)
        || _isAnyShared;

    /// <summary>Whether a replica has missed a write, of any key, and does not have it yet.</summary>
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

        if (!isSame) Judge([.. _views.OfType<ClusterView>()]);
    }

    private void Judge(ClusterView[] views)
    {
        foreach (ClusterView view in views) Tables.TryAdd(view.RingChecksum, view.Slots);
        _isAnyShared = _slots.Any(slot => views.Count(view => view.IsServing(slot)) > 1);
        if (!_isInPlace) _movedAt = time.GetTimestamp();
        _isInPlace = _slots.All(slot => views.All(view => view.IsServing(slot) == view.IsAssignedOwner(slot)))
            && (!world.Scenario.Gossips || views.All(view => view.Members.Length == views.Length
                && views.All(other => other == view || view.FindLink(other.Self.Name) is not null)));
    }
}
