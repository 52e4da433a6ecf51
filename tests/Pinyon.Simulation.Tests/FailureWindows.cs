using System.Collections.Concurrent;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>Records when the guarantees have exceptions, and checks that the members converge in time.</summary>
/// <param name="world">The world whose faults are reported here.</param>
/// <param name="keySets">The keys to which the exceptions apply.</param>
/// <param name="time">The clock of the world.</param>
internal sealed class FailureWindows(World world, KeySet[] keySets, ManualTimeProvider time)
{
    //   faults and changes   |-- freeze --|
    //                              |-- leave --|
    //   gossip                                 |-- lists differ --|
    //   deadline                                                  |-- convergence + transfer --|
    //   window               |-----------------------------------------------------------------|
    //
    // A window depends only on the injected faults and on the times in Guarantees, never on a node's state. The member
    // lists are an input of the nodes. Gossip has its own deadline to make them agree, and can only shorten the window.

    /// <summary>The number of consecutive messages that may be needed to transfer the few entries of a world.</summary>
    private const int MaxTransferMessages = 20;

    private const int MaxRetainedTables = 3000;

    private static readonly TimeSpan Step = TimeSpan.FromMilliseconds(250);

    /// <summary>Keeps slot tables alive, so that later worlds with the same members need not rebuild them.</summary>
    private static readonly ConcurrentDictionary<ulong, object> Tables = new();

    private readonly List<Task> _closings = [];
    private FailureWindow? _open;
    private TimeSpan _outageStart;
    private TimeSpan _outageEnd = TimeSpan.MinValue;

    /// <summary>All windows so far, oldest first.</summary>
    public List<FailureWindow> All { get; } = [];

    /// <summary>Whether the nodes' wall clocks differ, or have differed.</summary>
    public bool AreClocksWrong { get; set; } = world.Scenario.ClockError > TimeSpan.Zero;

    /// <summary>Whether an outage has lasted longer than members remember deletes.</summary>
    public bool HasOutlastedTombstones { get; private set; }

    /// <summary>The number of processes that have been killed.</summary>
    public int Kills { get; private set; }

    /// <summary>The time that the members get to transfer entries.</summary>
    public TimeSpan TransferTime => MaxTransferMessages * world.MaxMessageDelay;

    /// <summary>Returns whether a member may count as down because of an outage of this length.</summary>
    public bool IsDetectable(TimeSpan outage) => outage + world.MaxPingTime >= Guarantees.DetectionTime;

    /// <summary>Runs a fault during which some members cannot reach <paramref name="victims"/>.</summary>
    public Task RunOutageAsync(IReadOnlyList<SimulatedNode> victims, TimeSpan duration, Func<Task> fault)
    {
        FailureWindow window = BeginFault(victims);
        window.Outages += victims.Count;
        window.OutlastsTombstones |= duration >= Guarantees.TombstoneLifetime;
        HasOutlastedTombstones |= window.OutlastsTombstones;

        // One ping can be delayed by several short outages.
        if (time.Elapsed - world.MaxPingTime > _outageEnd) _outageStart = time.Elapsed;
        else window.IsDetectable |= _outageStart == _outageEnd; // the member is reconnecting
        if (time.Elapsed + duration > _outageEnd) _outageEnd = time.Elapsed + duration;
        window.IsDetectable |= IsDetectable(_outageEnd - _outageStart);
        return RunAsync(window, fault);
    }

    /// <summary>Reports a broken connection. A member counts as down only if the reconnect fails too.</summary>
    public void AddBrokenConnection()
    {
        FailureWindow window = BeginFault([]);
        window.Outages += 2;
        window.IsDetectable |= time.Elapsed - world.MaxPingTime <= _outageEnd;
        if (time.Elapsed > _outageEnd) _outageStart = _outageEnd = time.Elapsed;
    }

    /// <summary>Runs a fault that kills <paramref name="victims"/> and ends when they have been replaced.</summary>
    public Task RunKillAsync(SimulatedNode[] victims, Func<Task> fault)
    {
        FailureWindow window = BeginFault(victims);
        window.Kills += victims.Length;
        window.IsDetectable = true;
        Kills += victims.Length;
        return RunAsync(window, fault);
    }

    /// <summary>Reports the start of a process that replaces a killed one.</summary>
    public void AddRestart(bool hasOtherSlots)
    {
        FailureWindow window = Open();
        window.Restarts++;
        window.RestartMovesSlots |= hasOtherSlots;
    }

    /// <summary>Runs a period in which nodes are starved. It delays the deadline, but allows no exception.</summary>
    public Task RunStarvationAsync(Func<Task> starvation) => RunAsync(Open(), starvation);

    /// <summary>Runs a graceful membership change.</summary>
    public Task RunChangeAsync(Func<Task> change)
    {
        AddChange();
        return RunAsync(Open(), change);
    }

    /// <summary>Reports a graceful membership change that takes no time, such as the start of a process.</summary>
    public void AddChange() => Open().Changes++;

    /// <summary>Waits for the deadline of all faults and changes so far.</summary>
    /// <exception cref="RuleException">The members had not converged at a deadline.</exception>
    public Task WhenClosedAsync() => Task.WhenAll(_closings);

    private FailureWindow BeginFault(IReadOnlyList<SimulatedNode> victims)
    {
        FailureWindow window = Open();
        if (window.FaultStart is null)
        {
            // Only a membership change opens a window before its first fault.
            window.FaultStart = Now();
            TimeSpan sinceChange = window.FaultStart[0].Time - window.Start[0].Time;
            window.MigrationLag = sinceChange < TransferTime ? sinceChange : TransferTime;
        }

        if (victims is not [var victim]) return window;

        foreach (KeySet set in keySets)
        {
            CacheGroup group = victim.Node.GetGroup(set.Group);
            IEnumerable<string> owned = set.Keys.Where(key => group.GetOwner(key).Name == victim.Member.Name);
            window.KeysOfVictims.UnionWith(owned.Select(key => (set.Group, key)));
        }

        return window;
    }

    private FailureWindow Open()
    {
        if (_open is null)
        {
            _open = new FailureWindow(world.Scenario, Now());
            All.Add(_open);
            _closings.Add(CloseAsync(_open));
        }

        _open.LastEnd = time.Elapsed;
        return _open;
    }

    private async Task RunAsync(FailureWindow window, Func<Task> body)
    {
        window.Active++;
        try
        {
            await body();
        }
        finally
        {
            window.Active--;
            window.LastEnd = time.Elapsed;
        }
    }

    private async Task CloseAsync(FailureWindow window)
    {
        TimeSpan calmSince = time.Elapsed;
        while (time.Elapsed - calmSince < Guarantees.ConvergenceTime + TransferTime)
        {
            await world.PassAsync(Step);
            RetainTables();
            if (window.LastEnd > calmSince) calmSince = window.LastEnd;
            if (window.Active == 0 && DoMemberListsAgree()) continue;

            calmSince = time.Elapsed;
            if (window.Active == 0 && calmSince - window.LastEnd > Guarantees.GossipTime)
            {
                throw new RuleException("Gossip has not made the member lists agree.", $"At {time.Elapsed}.");
            }
        }

        _open = null;
        world.Events.Add("the members must have converged");
        Record(window);
        foreach (SimulatedNode node in world.Running) CheckConverged(node);
    }

    private bool DoMemberListsAgree()
    {
        if (!world.Scenario.Gossips) return true;

        Member[] running = [.. world.Running.Select(node => node.Member)];
        return world.Running.All(node => node.Source.Current.Members.All(IsListedCorrectly)
            && node.Source.Current.Members.Count(member => member.State is MemberState.Alive) == running.Length);

        bool IsListedCorrectly(Member listed) => listed.State is MemberState.Dead or MemberState.Left
            || Array.Exists(running, member => member.RunId == listed.RunId);
    }

    private void CheckConverged(SimulatedNode node)
    {
        if (node.Process.WasCutOff && All.TrueForAll(window => window.Outages == 0))
        {
            throw new RuleException("A deployment or a kill has cut a node off.", node.Member.Name);
        }

        if (FindProblem(node) is not { } problem) return;
        throw new RuleException(
            $"At the convergence deadline, a node still {problem}.",
            $"{node.Member.Name} at {time.Elapsed.TotalSeconds:F3} s: {node.Node.Statistics.Migration}");
    }

    private static string? FindProblem(SimulatedNode node) => node.Node.Statistics switch
    {
        { IsCutOff: true } => "is cut off",
        { Migration.SlotsImporting: > 0 } => "imports slots",
        { Migration.SlotsMigrating: > 0 } => "migrates slots",
        { LinksDown: > 0 } => "counts a member as down",
        _ => node.IsStarting ? "has not joined" : null,
    };

    // Graceful changes before the first fault have no exceptions.
    private void Record(FailureWindow window)
    {
        if (!window.IsDetectable) return;
        foreach ((int index, KeySet set) in keySets.Index())
        {
            var failure = new Operation
            {
                Client = "a failure",
                Kind = OperationKind.Change,
                Start = window.FaultStart![index],
                End = set.History.Now(),
                Outcome = OperationOutcome.Failed,
            };
            foreach (string key in set.Keys)
            {
                set.History.Add(key, failure with
                {
                    Outcome = window.MayLoseEntry(set.Group, key) ? OperationOutcome.Unknown : OperationOutcome.Failed,
                    Excuse = window.GetFailureExcuse(set.Group, key, AreClocksWrong),
                });
            }
        }
    }

    private Moment[] Now() => Array.ConvertAll(keySets, set => set.History.Now());

    private void RetainTables()
    {
        foreach (SimulatedNode node in world.Nodes)
        {
            if (Tables.TryAdd(node.Node.RingChecksum, node.Node.View.Slots) && Tables.Count > MaxRetainedTables)
            {
                Tables.Clear();
            }
        }
    }
}
