using System.Runtime.CompilerServices;
using Pinyon.Migration;

namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>
/// An immutable state of three nodes and one slot: the real state machines, and a model of their drivers, streams and
/// stores.
/// </summary>
internal sealed partial class ClusterModel
{
    // The data is a single write, which can happen at any time. That is enough, because nodes merge writes key by key,
    // and the state machine never looks at them: if any write can be lost, then this one can.
    //
    // The model has no time. A status can take arbitrarily long, so a partition is just a set of suspicions, and it
    // heals when statuses arrive again. An event and the publication of its decisions are one step.

    private readonly ModelOptions _options;
    private InlineArray3<Node> _nodes;
    private int _members;
    private int _usedBudget;
    private WriteState _write;
    private bool _wasRunningNodeDown;

    /// <summary>The node that was paused or cut off, or null.</summary>
    private int? _absent;

    /// <summary>The nodes that have exchanged no status with the absent node since, as a bit mask.</summary>
    private int _cutLinks;

    private ClusterModel(ModelOptions options, int members)
    {
        _options = options;
        _members = members;
        foreach (int node in Indexes.Where(IsListed)) _nodes[node].Machine = options.Start(node, runId: 0, members);
    }

    private enum WriteState
    {
        NotWritten,

        /// <summary>The write has been acknowledged, but a kill may lose it.</summary>
        Acknowledged,

        /// <summary>The write has been acknowledged in a group with a replica, and no replica has refused it.</summary>
        Replicated,

        /// <summary>More nodes were killed than the write had replicas.</summary>
        MayBeLost,
    }

    private enum ScanPhase
    {
        None,

        /// <summary>The scan waits until the peer has the status that announces the entries.</summary>
        Announcing,

        /// <summary>The scan has found the write, and has yet to send it.</summary>
        Sending,

        Sent,
    }

    private enum LeavePhase
    {
        Staying,
        HandingOver,
        LastRound,
    }

    private static int[] Indexes { get; } = [.. Enumerable.Range(0, OneSlot.NodeCount)];

    /// <summary>Returns the first states. If a node can join, each node is missing from one of them.</summary>
    public static IEnumerable<ClusterModel> Found(ModelOptions options) => options.Budget.Contains(StepKind.Join)
        ? Indexes.Select(joiner => new ClusterModel(options, OneSlot.AllMembers & ~(1 << joiner)))
        : [new ClusterModel(options, OneSlot.AllMembers)];

    /// <summary>Returns whether a step is possible in this state.</summary>
    public bool CanTake(Step step)
    {
        (StepKind kind, int node, int peer) = step;
        if (step.IsBudgeted && FindBudget(kind) < 0) return false;
        if (node == peer) return CanTakeAlone(kind, node);
        if (_nodes[node].Machine is not { } machine) return false;

        PeerState? known = machine.Peers[peer];
        bool isQueued = _nodes[node].IsQueued[peer];
        ScanPhase scan = _nodes[node].Scans[peer];
        return kind switch
        {
            StepKind.ReceiveStatus or StepKind.Batch => GetStatus(peer, node) is not null,
            StepKind.Delay => GetStatus(peer, node) is not null && _nodes[node].Delayed[peer] is null,
            StepKind.ReceiveDelayedStatus => _nodes[node].Delayed[peer] is not null,
            StepKind.DetectDown => !IsRunning(peer) && IsConsideredUp(known),
            StepKind.DetectExit => !IsRunning(peer) && (IsConsideredUp(known) || known is { IsAwaited: true }),
            StepKind.Outlast => machine.MayOutlast(peer) && HaveExchangedStatuses(node, GetThird(node, peer)),
            StepKind.Suspect => IsRunning(peer) && IsConsideredUp(known),
            StepKind.NoticeCut => node == _absent && OneSlot.Contains(_cutLinks, peer) && IsConsideredUp(known),
            StepKind.GiveUp => known is { Presence: Presence.Down }
                || (known is { IsUp: false } && !OneSlot.Contains(machine.Members, peer)),
            StepKind.SendQueued => isQueued && machine.CanSendTo(peer) && !known!.IsStreamHeld && CanSend(node, peer),
            StepKind.SendScanned => scan is ScanPhase.Sending && CanSend(node, peer),
            StepKind.CompleteScan => scan is ScanPhase.Sent,
            StepKind.CompleteFlush => known?.Flush is not null && !isQueued,
            StepKind.FlushTimeout => known?.Flush is { IsMigration: true },
            StepKind.Overflow => machine.ReplicatesTo(peer),
            _ => false,
        };
    }

    /// <summary>Returns the state after a possible step.</summary>
    public ClusterModel Take(Step step)
    {
        var next = (ClusterModel)MemberwiseClone();
        if (step.IsBudgeted) next._usedBudget |= 1 << FindBudget(step.Kind);
        if (step.Node == step.Peer) next.TakeAlone(step.Kind, step.Node);
        else next.TakeWithPeer(step.Kind, step.Node, step.Peer);
        return next;
    }

    private static bool IsConsideredUp(PeerState? peer) => peer?.Presence is Presence.Up or Presence.Unknown;

    private static int GetThird(int one, int other) => Indexes.Single(index => index != one && index != other);

    // A reservation lasts much longer than an exchange of statuses.
    private bool HaveExchangedStatuses(int one, int other) => Array.TrueForAll<Step>(
        [new(StepKind.ReceiveStatus, one, other), new(StepKind.ReceiveStatus, other, one)],
        step => !CanTake(step) || Take(step).GetFingerprint() == GetFingerprint());

    private bool CanTakeAlone(StepKind kind, int node)
    {
        MachineState? machine = _nodes[node].Machine;
        return kind switch
        {
            StepKind.UpdateMembers => !HasCurrentMembers(node),
            StepKind.ContinueLeave => _nodes[node].Leave is not LeavePhase.Staying && machine!.CanExit,
            StepKind.Write => machine is { MayUpdate: true } && (IsUpdate || IsUsed(node)),
            StepKind.Join => !IsListed(node),
            StepKind.Restart => IsListed(node) && machine is null,
            StepKind.Leave => IsStaying(node) && HasOtherSurvivor(node),
            StepKind.Kill => machine is not null && HasOtherSurvivor(node),
            StepKind.Remove => IsListed(node) && HasOtherSurvivor(node),
            StepKind.Freeze or StepKind.Partition or StepKind.Pause or StepKind.CutOff => machine is not null,
            _ => false,
        };
    }

    private void TakeAlone(StepKind kind, int node)
    {
        switch (kind)
        {
            case StepKind.UpdateMembers:
                Raise(node, new(MachineEventKind.MembersChanged, _members));
                break;
            case StepKind.Write:
                Write(node);
                break;
            case StepKind.Join or StepKind.Restart:
                _members |= 1 << node;
                _nodes[node].Machine ??= _options.Start(node, ++_nodes[node].RunId, _members);
                break;
            case StepKind.Remove:
                _members &= ~(1 << node);
                break;
            case StepKind.Leave:
                _nodes[node].Leave = LeavePhase.HandingOver;
                Raise(node, new(MachineEventKind.Leaving));
                break;
            case StepKind.ContinueLeave when _nodes[node].Leave is LeavePhase.HandingOver:
                _nodes[node].Leave = LeavePhase.LastRound;
                Raise(node, new(MachineEventKind.RoundRequested));
                break;
            case StepKind.ContinueLeave:
                _nodes[node] = new Node { RunId = _nodes[node].RunId };
                break;
            case StepKind.Kill:
                _nodes[node] = new Node { RunId = _nodes[node].RunId };
                if (_write is WriteState.Acknowledged) _write = WriteState.MayBeLost;
                if (_write is WriteState.Replicated) _write = WriteState.Acknowledged;
                break;
            case StepKind.Freeze or StepKind.Partition:
                Isolate(node, isMutual: kind is StepKind.Partition);
                break;
            case StepKind.Pause or StepKind.CutOff:
                BeginAbsence(node);
                if (kind is StepKind.Pause) Raise(node, new(MachineEventKind.Resumed));
                break;
        }
    }

    private void TakeWithPeer(StepKind kind, int node, int peer)
    {
        switch (kind)
        {
            case StepKind.ReceiveStatus:
                Receive(node, peer, GetStatus(peer, node)!);
                ref ScanPhase scan = ref _nodes[peer].Scans[node];
                if (scan is ScanPhase.Announcing) scan = _nodes[peer].HasWrite ? ScanPhase.Sending : ScanPhase.Sent;
                break;
            case StepKind.Batch:
                ReceiveBatch(node, peer);
                break;
            case StepKind.ReceiveDelayedStatus:
                Receive(node, peer, _nodes[node].Delayed[peer]!);
                break;
            case StepKind.Delay:
                _nodes[node].Delayed[peer] = GetStatus(peer, node);
                break;
            case StepKind.DetectDown or StepKind.Suspect or StepKind.NoticeCut:
                MarkDown(node, peer);
                break;
            case StepKind.DetectExit:
                Raise(node, new(MachineEventKind.PeerExited, peer));
                Raise(node, new(MachineEventKind.WritesDropped, peer));
                break;
            case StepKind.Outlast:
                Raise(node, new(MachineEventKind.ReservationExpired, peer));
                break;
            case StepKind.GiveUp:
                bool isDown = _nodes[node].Machine!.Peers[peer]!.Presence is Presence.Down;
                Raise(node, new(isDown ? MachineEventKind.PeerAbsent : MachineEventKind.WritesDropped, peer));
                break;
            case StepKind.SendQueued:
                _nodes[node].IsQueued[peer] = false;
                if (IsNeeded(node, peer)) Store(peer, sender: node);
                break;
            case StepKind.SendScanned:
                _nodes[node].Scans[peer] = ScanPhase.Sent;
                if (IsNeeded(node, peer)) Store(peer, sender: node);
                break;
            case StepKind.CompleteScan:
                Raise(node, new(MachineEventKind.ScanCompleted, peer));
                break;
            case StepKind.CompleteFlush:
                Raise(node, new(MachineEventKind.FlushCompleted, peer));
                break;
            case StepKind.FlushTimeout:
                Raise(node, new(MachineEventKind.FlushTimedOut, peer));
                break;
            case StepKind.Overflow:
                _nodes[node].IsQueued[peer] = false;
                Raise(node, new(MachineEventKind.WritesDropped, peer));
                break;
        }
    }

    // Passes an event to a state machine, and carries out its decisions like PeerSynchronizer and SlotDropper.
    private void Raise(int index, MachineEvent input)
    {
        ref Node node = ref _nodes[index];
        (MachineState machine, int replacedScans) = node.Machine!.Apply(input);
        node.Machine = machine;
        node.HasWrite &= machine.IsStoring;
        foreach (int peer in Indexes)
        {
            PeerState? known = machine.Peers[peer];
            node.IsQueued[peer] &= machine.CanSendTo(peer) || known is { Synced.IsEmpty: false };
            if (!OneSlot.Contains(replacedScans, peer)) continue;
            node.Scans[peer] = known?.Scan is null ? ScanPhase.None : ScanPhase.Announcing;
        }
    }

    // A delayed status that this one has overtaken is discarded, as in PeerSession.TryAccept.
    private void Receive(int node, int sender, StatusMessage message)
    {
        _nodes[node].Delayed[sender] = null;
        if (node == _absent || sender == _absent) _cutLinks &= ~(1 << node) & ~(1 << sender);
        PeerState? known = _nodes[node].Machine!.Peers[sender];
        bool isReachable = IsRunning(sender) || known is null || IsConsideredUp(known);
        MachineEventKind kind = isReachable ? MachineEventKind.Status : MachineEventKind.StatusFromUnreachablePeer;
        if (_options.Distort is { } distort) message = distort(message, known);
        Raise(node, new(kind, sender, message));
    }

    private void ReceiveBatch(int node, int sender)
    {
        int third = GetThird(node, sender);
        _nodes[node].Delayed = default;
        Raise(node, new(MachineEventKind.Status, sender, GetStatus(sender, node))
        {
            OtherStatus = GetStatus(third, node) is { } other ? (third, other) : null,
            CompletedScans = Indexes.Where(peer => _nodes[node].Scans[peer] is ScanPhase.Sent).Sum(peer => 1 << peer),
        });
    }

    private void MarkDown(int node, int peer)
    {
        _wasRunningNodeDown |= IsRunning(peer);
        Raise(node, new(MachineEventKind.PeerDown, peer));
    }

    private void Isolate(int node, bool isMutual)
    {
        foreach (int other in Indexes.Where(other => other != node && IsRunning(other)))
        {
            MarkDown(other, node);
            if (isMutual) MarkDown(node, other);
        }
    }

    private void BeginAbsence(int node)
    {
        Isolate(node, isMutual: false);
        _absent = node;
        _cutLinks = OneSlot.AllMembers & ~(1 << node);
        int[] others = [.. Indexes.Where(other => other != node && IsRunning(other))];
        foreach ((int receiver, int sender) in others.Zip(others.Reverse()))
        {
            if (GetStatus(sender, receiver) is { } status) Receive(receiver, sender, status);
        }
    }

    // Clients use a node that was cut off only through the other nodes.
    private bool IsUsed(int node) => node != _absent
        || _options.Budget.Contains(StepKind.Pause)
        || Indexes.Any(other => _nodes[other].Machine?.RoutesTo(node) is true);

    // As in GroupReplicator, a write waits for the replicas that are up, and is queued for those that do not take it.
    private void Write(int node)
    {
        MachineState machine = _nodes[node].Machine!;
        _nodes[node].HasWrite = true;
        _write = _options.Replicas > 0 && !_wasRunningNodeDown ? WriteState.Replicated : WriteState.Acknowledged;
        foreach (int peer in Indexes.Where(machine.ReplicatesTo))
        {
            if (_options.Replicas > 0 && machine.CanSendTo(peer) && CanSend(node, peer))
            {
                Store(peer, sender: node);
            }
            else
            {
                _nodes[node].IsQueued[peer] = true;
                _write = WriteState.Acknowledged;
            }
        }
    }

    // As in ReplicationReceiver, an owner forwards a write that is new to it.
    private void Store(int index, int sender)
    {
        ref Node node = ref _nodes[index];
        bool mustForward = !node.HasWrite && node.Machine!.IsServing;
        node.HasWrite = true;
        foreach (int peer in Indexes)
        {
            node.IsQueued[peer] |= mustForward && peer != sender && node.Machine!.ReplicatesTo(peer);
        }
    }

    // As in ReplicationSender, a key that the peer does not need counts as sent, and a refused key is retried.
    private bool CanSend(int node, int peer) =>
        !IsNeeded(node, peer) || _nodes[peer].Machine?.AcceptsFrom(node, _nodes[node].Machine!.IsDraining) is true;

    private bool IsNeeded(int node, int peer) => _nodes[node].HasWrite && _nodes[node].Machine!.ReplicatesTo(peer);

    private StatusMessage? GetStatus(int sender, int receiver) => _nodes[sender].Machine?.Statuses[receiver];

    private bool IsRunning(int node) => _nodes[node].Machine is not null;

    private bool IsListed(int node) => OneSlot.Contains(_members, node);

    private bool HasCurrentMembers(int node) => !IsRunning(node) || _nodes[node].Machine!.Members == _members;

    private bool IsStaying(int node) => IsRunning(node) && _nodes[node].Leave is LeavePhase.Staying;

    private bool IsSurvivor(int node) => IsListed(node) && IsStaying(node);

    private bool HasOtherSurvivor(int node) => Indexes.Any(other => other != node && IsSurvivor(other));

    private int FindBudget(StepKind kind)
    {
        for (int i = 0; i < _options.Budget.Length; i++)
        {
            if (_options.Budget[i] == kind && (_usedBudget & (1 << i)) == 0) return i;
        }

        return -1;
    }

    private struct Node
    {
        /// <summary>The state machine, or null if the node is not running.</summary>
        public MachineState? Machine;

        public int RunId;
        public LeavePhase Leave;
        public bool HasWrite;

        /// <summary>For each peer, whether the write is in the replication stream to it.</summary>
        public InlineArray3<bool> IsQueued;

        /// <summary>For each peer, the progress of the scan.</summary>
        public InlineArray3<ScanPhase> Scans;

        /// <summary>For each peer, its status that is on the way to this node.</summary>
        public InlineArray3<StatusMessage?> Delayed;
    }
}
