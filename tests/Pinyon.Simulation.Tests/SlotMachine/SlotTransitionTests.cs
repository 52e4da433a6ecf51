using Pinyon.Messages;
using Pinyon.Migration;
using Pinyon.Placement;
using static Pinyon.Simulation.Tests.SlotMachine.SlotRole;

namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>
/// The transitions in the diagram of <see cref="SlotStateMachine"/>, as seen by node B. The slot's preference list is
/// A, B, C, and it has one replica.
/// </summary>
public sealed class SlotTransitionTests
{
    private const ulong RunId = 7;

    private static readonly SlotSet Slot = OneSlot.Slot;
    private static readonly SlotTable Table = OneSlot.GetTable(OneSlot.AllMembers);
    private static readonly SlotStatus Idle = new(RunId: 1) { RingChecksum = Table.RingChecksum };

    // The events that lead to each state, after B has joined a cluster in which A owns the slot.
    private static readonly Dictionary<SlotRole, string> Histories = new()
    {
        [None] = "",
        [Replica] = "A replicates here, A has sent all entries",
        [Owner] = "A is down",
        [Sealed] = "A is down, A restarts, the scan completes, A has a complete copy",
        [Draining] = "A is down, A returns from the larger side",
    };

    private readonly SlotStateMachine _machine = new("B", RunId, Table, replicaCounts: (1, 1), Slot);
    private readonly Dictionary<string, SlotStatus> _statuses = new()
    {
        ["A"] = Idle with
        {
            Wanted = Slot,
            Owned = Slot,
            Complete = Slot,
        },
        ["C"] = Idle,
    };

    [Theory]
    [InlineData(None, "A replicates here", Replica)]
    [InlineData(None, "A is down", Owner)]
    [InlineData(None, "C has a complete copy, A is down", None)]
    [InlineData(None, "A leaves, A transfers", Owner)]
    [InlineData(None, "A leaves, A transfers to an earlier process", None)]
    [InlineData(None, "A leaves, A transfers for an earlier generation", None)]
    [InlineData(None, "A leaves, A disowns", None)]
    [InlineData(None, "A leaves, A disowns, all answer", None)]
    [InlineData(None, "A leaves, A disowns, all answer, all answer", Owner)]
    [InlineData(None, "A leaves, A disowns, all answer, C owns, all answer", None)]
    [InlineData(None, "A replicates here, C owns, A is down", Draining)]

    [InlineData(Replica, "A stops replicating", None)]
    [InlineData(Replica, "A stops replicating and disowns", Replica)]
    [InlineData(Replica, "A leaves, A transfers", Owner)]
    [InlineData(Replica, "A is down", Owner)]
    [InlineData(Replica, "A restarts", Owner)]
    [InlineData(Replica, "C owns, A is down", Draining)]
    [InlineData(Replica, "C owns, C replicates here, A is down", Draining)]

    [InlineData(Owner, "A restarts", Owner)]
    [InlineData(Owner, "A restarts, the scan completes", Owner)]
    [InlineData(Owner, "A restarts, the scan completes, A has a complete copy", Sealed)]
    [InlineData(Owner, "A restarts, A has a complete copy, the stream overflows, the old scan completes", Owner)]
    [InlineData(Owner, "A restarts, A prefers another member, the scan completes, A has a complete copy", Owner)]
    [InlineData(Owner, "A returns from the larger side", Draining)]
    [InlineData(Owner, "A returns", Sealed)]
    [InlineData(Owner, "C has lost A, A returns", Owner)]
    [InlineData(Owner, "A returns from a pause", Owner)]
    [InlineData(Owner, "A returns from a pause, A yields", Owner)]
    [InlineData(Owner, "A returns from a pause, A yields, A has drained", Sealed)]
    [InlineData(Owner, "C has lost A, A returns, A yields, A has drained", Owner)]
    [InlineData(Owner, "C has lost A, A returns, A yields, A has drained, C reaches A", Sealed)]
    [InlineData(Owner, "this node resumes, C owns", Draining)]
    [InlineData(Owner, "C owns", Owner)]
    [InlineData(None, "C owns, C transfers", Owner)]
    [InlineData(None, "C owns, C transfers, A returns from the larger side", Draining)]
    [InlineData(None, "C owns, C transfers, A prefers another member", Owner)]

    [InlineData(Sealed, "A is down", Owner)]
    [InlineData(Sealed, "A leaves", Owner)]
    [InlineData(Sealed, "A drops its entries", Owner)]
    [InlineData(Sealed, "the stream overflows", Owner)]
    [InlineData(Sealed, "the flush times out", Owner)]
    [InlineData(Sealed, "the flush completes", Sealed)]
    [InlineData(Sealed, "the flush completes, A leaves", Sealed)]
    [InlineData(Sealed, "the flush completes, A drops its entries", Owner)]
    [InlineData(Sealed, "the flush completes, A replicates here, A accepts", Replica)]
    [InlineData(Sealed, "the flush completes, A accepts", None)]
    [InlineData(Sealed, "the flush completes, C owns, A is down", Draining)]
    [InlineData(Sealed, "the flush completes, A is down", Owner)]

    [InlineData(Draining, "A replicates here", Draining)]
    [InlineData(Draining, "A replicates here, the flush completes", Replica)]
    [InlineData(Draining, "the flush completes", None)]
    [InlineData(Draining, "the stream overflows, the old flush completes", Draining)]
    [InlineData(Draining, "the stream overflows, the scan completes, the flush completes", None)]
    [InlineData(Draining, "A is down", Owner)]
    [InlineData(Draining, "A leaves, A transfers", Owner)]
    public void Events_move_a_slot_from_each_state_to_the_expected_next_state(
        SlotRole state, string events, SlotRole next)
    {
        _machine.OnRoundRequested();
        Raise("all answer");
        Raise(Histories[state]);
        SlotRoles.Of(_machine).ShouldBe(state);

        Raise(events);

        SlotRoles.Of(_machine).ShouldBe(next);
    }

    [Theory]
    [InlineData(8, true)]
    [InlineData(9, false)]
    public void A_node_that_leaves_a_large_cluster_migrates_only_after_all_members_have_answered(int size, bool isEarly)
    {
        Member[] members = [.. Enumerable.Range(0, size).Select(i => new Member($"n{i}", $"n{i}:7946"))];
        var table = new SlotTable(new MembershipSnapshot(members));
        var machine = new SlotStateMachine("n0", RunId, table, replicaCounts: (1, 1), SlotSet.All);
        machine.OnFounding();

        machine.OnLeaving();
        machine.Peers.Any(peer => !peer.Migrating.IsEmpty).ShouldBe(isEarly);

        foreach (PeerState peer in machine.Peers.ToArray())
        {
            SlotStatus answer = peer.Status! with { AcknowledgedRunId = RunId, AcknowledgedRound = machine.Round };
            machine.RecordStatus(peer.Name, answer, isReachable: true, introduced: []);
        }

        machine.ApplyRecordedEvents();
        machine.Peers.ShouldContain(peer => !peer.Migrating.IsEmpty);
    }

    private void Raise(string events)
    {
        PeerState? earlier = null;
        foreach (string name in events.Split(", ", StringSplitOptions.RemoveEmptyEntries))
        {
            PeerState current = _machine.FindPeer("A")!.Clone();
            Raise(name, current, earlier);
            _machine.ApplyRecordedEvents();
            earlier = current;
        }
    }

    // Scans, flushes and the stream are those to A. An old scan or flush is the one from before the previous event.
    private void Raise(string name, PeerState a, PeerState? earlier)
    {
        string sender = name[..1];
        SlotStatus status = _statuses.GetValueOrDefault(sender, Idle);
        var transfer = new SlotTransfer(Id: 1, Slot);
        Action raise = name switch
        {
            "all answer" => () => Array.ForEach(["A", "C"], peer => Receive(peer, _statuses[peer])),
            "this node resumes" => _machine.OnResumed,
            "A is down" => () => _machine.OnPeerDown("A", isAbsent: false),
            "the stream overflows" => () => _machine.OnResyncNeeded("A"),
            "the scan completes" => () => _machine.RecordCompletedScan("A", a.Scan.ShouldNotBeNull()),
            "the old scan completes" => () => _machine.RecordCompletedScan("A", earlier!.Scan.ShouldNotBeNull()),
            "the flush completes" => () => _machine.OnFlushCompleted("A", a.Flush.ShouldNotBeNull()),
            "the old flush completes" => () => _machine.OnFlushCompleted("A", earlier!.Flush.ShouldNotBeNull()),
            "the flush times out" => () => _machine.OnFlushTimedOut("A", a.Flush.ShouldNotBeNull()),
            "A transfers" or "C transfers" => () => Receive(sender, status with { Transfer = transfer }),
            "A transfers to an earlier process" => () =>
                Deliver("A", Acknowledge("A", status with { Transfer = transfer }) with { AcknowledgedRunId = 6 }),
            "A transfers for an earlier generation" => () =>
                Deliver("A", Acknowledge("A", status with { Transfer = transfer }) with { AcknowledgedGeneration = 0 }),
            _ => () => Receive(sender, Change(status, change: name[2..], a)),
        };
        raise();
    }

    private static SlotStatus Change(SlotStatus status, string change, PeerState a) => change switch
    {
        "returns" => status,
        "returns from the larger side" => status with { SideSize = 2 },
        "returns from a pause" => status with { SideSize = SlotStatus.SideSizeAfterPause },
        "yields" => status with { Owned = SlotSet.Empty, Yielded = Slot, Draining = Slot },
        "has drained" => status with { Draining = SlotSet.Empty },
        "has lost A" => status with { Unreachable = new MemberSet(["A"]) },
        "reaches A" => status with { Unreachable = MemberSet.Empty },
        "restarts" => Idle with { RunId = status.RunId + 1, Wanted = Slot },
        "leaves" => status with { IsLeaving = true, Wanted = SlotSet.Empty },
        "prefers another member" => status with { Wanted = SlotSet.Empty },
        "owns" => status with { Owned = Slot },
        "disowns" => status with { Owned = SlotSet.Empty, Complete = SlotSet.Empty },
        "has a complete copy" => status with { Complete = Slot },
        "replicates here" => status with { Replicated = ReplicaSlots.Empty | Slot },
        "has sent all entries" => status with { Synced = Slot },
        "stops replicating" => status with { Replicated = ReplicaSlots.Empty, Synced = SlotSet.Empty },
        "stops replicating and disowns" => Idle with { Wanted = Slot },
        "drops its entries" => status with { Generation = status.Generation + 1 },
        "accepts" => status with { Owned = Slot, AcknowledgedTransferId = a.Transfer.ShouldNotBeNull().Id },
        _ => throw new ArgumentException($"'{change}' is not an event.", nameof(change)),
    };

    private void Receive(string sender, SlotStatus status) => Deliver(sender, Acknowledge(sender, status));

    private SlotStatus Acknowledge(string sender, SlotStatus status) => status with
    {
        AcknowledgedRunId = RunId,
        AcknowledgedRound = _machine.ClaimRound,
        AcknowledgedGeneration = _machine.FindPeer(sender)!.Generation,
    };

    private void Deliver(string sender, SlotStatus status)
    {
        _statuses[sender] = status;
        _machine.RecordStatus(sender, status, isReachable: true, introduced: []);
        _machine.ApplyRecordedEvents();
    }
}
