using Pinyon.Migration;
using Pinyon.Placement;
using Pinyon.Views.Slots;

namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>
/// An immutable state of one node's real <see cref="SlotStateMachine"/>. Many states of the cluster share it, so each
/// of its transitions is computed only once.
/// </summary>
internal sealed class MachineState
{
    private readonly Dictionary<MachineEvent, Transition> _transitions = [];
    private readonly Dictionary<Fingerprint, MachineState> _known;
    private readonly SlotStateMachine _machine;
    private readonly long _highestId;

    private MachineState(SlotStateMachine machine, Fingerprint process, int members, MachineState? previous)
    {
        _machine = machine;
        _known = previous?._known ?? [];
        _highestId = machine.Peers
            .Select(peer => Math.Max(peer.Generation, peer.Transfer?.Id ?? 0))
            .Append(previous?._highestId ?? 0)
            .Max();
        Process = process;
        Members = members;
        CanExit = machine.CanExit;
        Peers = Array.ConvertAll(OneSlot.Names, machine.FindPeer);
        Shape = machine.Peers.Aggregate(GetOwnShape(), AddPeerShape);
    }

    /// <summary>This node's member list.</summary>
    public int Members { get; }

    /// <summary>The state for each other node, by node index.</summary>
    public PeerState?[] Peers { get; }

    /// <summary>The status for each other node, by node index.</summary>
    public StatusMessage?[] Statuses => field ??= Array.ConvertAll(Peers, peer => peer is null
        ? null
        : new StatusMessage(_machine.GetStatuses()[peer], FindIntroduction(peer)?.Name));

    /// <summary>Identifies the state, except for the values of rounds, generations and transfer IDs.</summary>
    public Fingerprint Shape { get; }

    public long Round => _machine.Round;

    public long ClaimRound => _machine.ClaimRound;

    public bool CanExit { get; }

    public bool IsServing => !_machine.Owned.IsEmpty && _machine.Suspended.IsEmpty;

    public bool MayUpdate => IsServing && !IsBlocked;

    public bool IsStoring => !_machine.Stored.Any.IsEmpty;

    public bool IsComplete => !_machine.Complete.IsEmpty;

    public bool IsDraining => !_machine.Draining.IsEmpty;

    private Fingerprint Process { get; }

    private bool IsBlocked =>
        States.BlockedUpdates?.Contains(OneSlot.Number, hasReplicas: _machine.ReplicaCounts.Min > 0) is true;

    private SlotStates States =>
        field ??= _machine.GetStates(peer => new Member(peer.Name, $"{peer.Name}:7946"));

    /// <summary>Starts a process. As in <see cref="SlotCoordinator"/>, run ID 0 founds the cluster.</summary>
    public static MachineState Start(int node, int runId, int members, ModelOptions options)
    {
        (int, int) replicas = (options.Replicas, options.Replicas);
        SlotTable table = OneSlot.GetTable(members);
        var machine = new SlotStateMachine(OneSlot.Names[node], (ulong)runId, table, replicas, OneSlot.Slot)
        {
            Updates = options.MinMembersOfUpdate is { } minMembers ? new UpdateArbiter(minMembers) : null,
        };
        if (runId == 0) machine.OnFounding();
        else machine.OnRoundRequested();
        return new MachineState(machine, default(Fingerprint).Add(node).Add(runId), members, previous: null);
    }

    public Transition Apply(MachineEvent input)
    {
        if (_transitions.TryGetValue(input, out Transition known)) return known;

        SlotStateMachine machine = _machine.Clone();
        input.Raise(machine);
        int members = input.Kind is MachineEventKind.MembersChanged ? input.Argument : Members;
        var next = new MachineState(machine, Process, members, this);
        int replacedScans = Enumerable.Range(0, OneSlot.NodeCount)
            .Where(peer => next.Peers[peer]?.Scan != Peers[peer]?.Scan)
            .Sum(peer => 1 << peer);
        Fingerprint identity = next.GetIdentity();
        _known.TryAdd(identity, next);
        return _transitions[input] = new Transition(_known[identity], replacedScans);
    }

    /// <summary>Returns whether the slot is reserved for a lost node, and only until a timeout.</summary>
    public bool MayOutlast(int peer) => Peers[peer] is { IsDown: true, Reserved.IsEmpty: false } lost
        && _machine.Updates!.MayExpire(lost, _machine.Peers);

    /// <summary>Returns whether this node sends its writes to another node.</summary>
    public bool ReplicatesTo(int peer) => Peers[peer] is { Replicated.Any.IsEmpty: false };

    /// <summary>Returns whether this node may send a caller's request to another node.</summary>
    public bool RoutesTo(int peer)
    {
        if (IsServing || Peers[peer] is not { IsUp: true }) return false;
        string[] owners = [.. States.Peers.Where(each => !each.Served.IsEmpty).Select(each => each.Member.Name)];

        // As in ClusterView, the assigned owner is used unless only other members serve the slot.
        bool usesAssignedOwner = owners.Length == 0 || owners.Contains(OneSlot.Names[0]);
        return usesAssignedOwner ? peer == 0 : owners.Contains(OneSlot.Names[peer]);
    }

    /// <summary>Returns whether the stream to another node runs, as decided by <see cref="SlotCoordinator"/>.</summary>
    public bool CanSendTo(int peer) => Peers[peer] is { IsUp: true } && OneSlot.Contains(Members, peer);

    /// <summary>Returns whether <see cref="Replication.ReplicationReceiver"/> accepts another node's entries.</summary>
    public bool AcceptsFrom(int sender, bool isForOwner)
    {
        if (IsServing || isForOwner) return IsServing;
        bool isIncoming = States.FindPeer(OneSlot.Names[sender]) is { Incoming.Any.IsEmpty: false };
        return IsStoring && isIncoming && (States.Sealed | States.Suspended).IsEmpty;
    }

    public override string ToString()
    {
        IEnumerable<string> peers = _machine.Peers.Select(peer =>
            $"{peer.Name} {peer.Presence} {peer.SideSize}:{peer.Status?.SideSize}"
            + $"{Mark(peer.Superseded, "superseded")}{Mark(peer.Owned, "owns")}{Mark(peer.Reserved, "reserved")}"
            + $"{Mark(peer.Replicated.Any, "replicated")}"
            + $"{Mark(peer.Synced, "synced")}{(peer.Transfer is null ? "" : " transfer")}");
        return $"{SlotRoles.Of(_machine)}{Mark(_machine.Complete, "complete")}{Mark(_machine.Lost, "lost")}"
            + $"{Mark(_machine.Yielded, "yielded")}{Mark(_machine.Suspended, "suspended")}"
            + $"{(IsBlocked ? " blocked" : "")} ({string.Join(", ", peers)})";

        static string Mark(SlotSet set, string name) => set.IsEmpty ? "" : $" {name}";
    }

    private PeerState? FindIntroduction(PeerState receiver) => _machine
        .GetIntroductions(hasSameMembers: receiver.Status?.RingChecksum == OneSlot.GetTable(Members).RingChecksum)
        .SingleOrDefault(owner => owner != receiver);

    private Fingerprint GetOwnShape() => Process
        .Add(Members)
        .Add(_machine.IsJoining, _machine.IsLeaving, Round == 0, Round == ClaimRound)
        .Add(_machine.Owned, _machine.Draining, _machine.Complete, _machine.Lost)
        .Add(_machine.OwnerlessInThisRound, _machine.OwnerlessInLastRound)
        .Add(_machine.Yielded, _machine.Unconfirmed, _machine.Suspended)
        .Add(_machine.Updates?.Doubtful.IsEmpty is false)
        .Add(_machine.Arbiter.Forgotten.Sum(peer => (peer.SideSize + 1) << (2 * OneSlot.Names.IndexOf(peer.Name))))
        .Add(_machine.Stored);

    private Fingerprint AddPeerShape(Fingerprint shape, PeerState peer) => shape
        .Add(Array.IndexOf(OneSlot.Names, peer.Name))
        .Add((long)peer.Presence)
        .Add(peer.Status)
        .Add(peer.Replicated)
        .Add(peer.Migrating, peer.Synced, peer.Scanning, peer.Sealed, peer.Superseded, peer.Reserved)
        .Add(peer.SideSize)
        .Add(peer.IsLost, peer.IsMissing, peer.Yielding.IsEmpty)
        .Add(peer.Scan is null, peer.Flush is null, peer.Flush is { IsMigration: true }, peer.Transfer is null)
        .Add(peer.AnsweredRound >= Round, peer.AnsweredRound == ClaimRound)
        .Add(peer.Generation == 0);

    private Fingerprint GetIdentity() => _machine.Peers.Aggregate(
        Shape.Add(Round).Add(ClaimRound).Add(_highestId),
        (identity, peer) => identity
            .Add(peer.Generation)
            .Add(peer.Transfer?.Id ?? 0)
            .Add(peer.AcceptedTransferId)
            .Add(peer.Status?.Round ?? 0)
            .Add(peer.Status?.Generation ?? 0));

    /// <summary>The result of an event.</summary>
    /// <param name="Next">The state after the event.</param>
    /// <param name="ReplacedScans">The nodes whose scan has been started, stopped or restarted, as a bit mask.</param>
    public readonly record struct Transition(MachineState Next, int ReplacedScans);
}
