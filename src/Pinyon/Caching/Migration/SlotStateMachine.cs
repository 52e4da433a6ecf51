using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.Views.Slots;

namespace Pinyon.Migration;

/// <summary>
/// Decides which slots this node serves, stores and sends to other members. Joins, leaves, failures, restarts and
/// network partitions are all handled by the same transitions.
/// </summary>
/// <remarks>
/// The state machine has no clock, lock or task, and is not thread-safe. Its driver, <see cref="SlotCoordinator"/>,
/// passes events to the methods whose names start with "On". It then publishes <see cref="GetStates"/>, sends each
/// member its status from <see cref="GetStatuses"/>, and runs each member's <see cref="PeerState.Scan"/> and
/// <see cref="PeerState.Flush"/>. The most frequent events are only recorded, so that many of them can share one
/// step. The driver calls <see cref="ApplyRecordedEvents"/> before any other event, and before it reads the results.
/// </remarks>
internal sealed class SlotStateMachine
{
    // Each slot is in one of five states on this node:
    //
    //                  1            3              5              7
    //        None ───────► Replica ───► Draining ◄─────── Owner ───────► Sealed ───────► Replica
    //             ◄───────         ◄───                         ◄───────    │      9
    //                  2            4      ▲                       8        │
    //                                      └────────────────────────────────┘ 10
    //        None, Replica or Draining ───► Owner
    //                                   6
    //
    //    1  An owner replicates the slot here.            6  This node takes the slot over, or receives its transfer.
    //    2  The slot's owner no longer does.              7  The preferred member wants the slot, and has its copy.
    //    3  That owner is lost.                           8  That is no longer so, and no transfer was sent yet.
    //    4  All entries were flushed to the new owner.    9  The transfer is acknowledged.
    //    5  The larger side of an outage owns it too.    10  The target is lost after the transfer was sent.
    //
    // Transition 2 follows 4 and 9 at once if the new owner does not replicate the slot here. Transition 5 also
    // applies to a sealed slot whose transfer was not sent yet.
    //
    //   Owner      Serves the slot, and keeps the first members of its preference list synced. After a pause, the
    //              slot is suspended, and not served, until this node knows that nobody has taken it over.
    //   Sealed     Has stopped serving, flushes its last writes to the preferred member, and transfers the slot.
    //   Replica    Stores the entries that an owner sends. If that owner is lost, the replica starts draining.
    //   Draining   Has entries that the slot's owner may lack, and sends them to that owner.
    //   None       Stores no entries. Leftover entries are dropped (see SlotDropper).
    //
    // A node claims the slots that are Owner or Sealed. Sealed slots are recorded with their target, in PeerState.
    // Replica slots are those that are stored, but neither claimed nor draining.
    //
    // A member is synced in a slot once this node has sent it all entries, and the member then has a complete copy.
    // A replica that considers the owner down can drop that copy without the owner's knowledge. Each status therefore
    // carries a generation number, which the replica changes after such a drop. When the owner sees a new generation,
    // it no longer counts the replica as synced, and sends all entries again.
    //
    // The preferred member of a slot is the first one in its preference list that is neither leaving nor unreachable
    // (see OwnerSelector). A slot that no reachable member owns is taken over by its heir: the first member with a
    // complete copy, or else the preferred member. A fallback node is simply the owner of a slot that it took over. If
    // the source of a migration fails and no member has a complete copy, the target serves the entries that it has
    // received.
    //
    // The heir takes over at once if the owner was lost. Otherwise it first runs two rounds, in each of which it asks
    // all members for their status, because one round could miss a slot that is moving between two of them. Members
    // introduce the owners that the heir's member list may lack, and the heir asks those too.
    //
    // A slot has two owners only if a running member was considered down, if no member knows both, or if the owner was
    // lost while members joined or left. The owner on the smaller side then yields (see OutageArbiter): it drains its
    // own writes to the other owner, and the higher version of a key wins. If it is the preferred member, it retains
    // its entries, so that the migration back to it needs only the changes. If the sides are equal, neither owner
    // yields, and an ordinary migration merges the slot at the preferred member.
    //
    // Even then, only one of the two applies updates, unless the outage is long (see UpdateArbiter).
    //
    // All rules are written as operations on sets of slots, but treat each slot on its own. Only a member's capacity
    // applies to all of its slots together.

    private readonly string _name;
    private readonly ulong _runId;
    private readonly SlotSet _slots;
    private OrderedDictionary<string, PeerState> _peers = new(StringComparer.Ordinal);
    private SlotTable _table;
    private (int Min, int Max) _replicaCounts;
    private OwnerSelector? _ownerSelector;
    private long _lastId;
    private bool _hasRecordedEvents;

    /// <summary>
    /// Whether this node is leaving a large cluster, and still waits for the members' answers. Many nodes may leave
    /// together, and slots that were sealed now would stay unserved while every member recomputes its placement.
    /// </summary>
    private bool _isAnnouncingLeave;

    /// <summary>Whether a slot has no owner, or this node still has to send or receive a slot or writes.</summary>
    private bool _isMoving = true;

    /// <summary>
    /// Maps a member's name to the ownerless slots that the member is expected to take over. Requests for those slots
    /// are already routed to that member.
    /// </summary>
    private Dictionary<string, SlotSet> _heirs = [];

    /// <summary>
    /// The slots whose transfer the recorded events have completed. Their new owner may already have changed.
    /// </summary>
    private SlotSet _transferred = SlotSet.Empty;

    /// <summary>
    /// The slots that are complete in every group with replicas. A second replica lacks the groups that have only one.
    /// </summary>
    private SlotSet _completeInAllGroups = SlotSet.Empty;

    /// <summary>Creates the state machine of a node that has no entries, and has not heard from any member.</summary>
    /// <param name="name">This node's name.</param>
    /// <param name="runId">The run ID of this process.</param>
    /// <param name="table">The slot table of the member list.</param>
    /// <param name="replicaCounts">The lowest and the highest replica count of any group on any member.</param>
    /// <param name="slots">The slots to manage: all slots, or fewer in a test.</param>
    public SlotStateMachine(string name, ulong runId, SlotTable table, (int Min, int Max) replicaCounts, SlotSet slots)
    {
        _name = name;
        _runId = runId;
        _table = table;
        _replicaCounts = replicaCounts;
        _slots = slots;
        AddMembers();
    }

    /// <summary>The slots in the Owner state.</summary>
    public SlotSet Owned { get; private set; } = SlotSet.Empty;

    /// <summary>The slots in the Draining state.</summary>
    public SlotSet Draining { get; private set; } = SlotSet.Empty;

    /// <inheritdoc cref="SlotStatus.Yielded"/>
    public SlotSet Yielded { get; private set; } = SlotSet.Empty;

    /// <summary>The slots whose heirs have not answered since this process was paused.</summary>
    public SlotSet Unconfirmed { get; private set; } = SlotSet.Empty;

    /// <inheritdoc cref="SlotStates.Suspended"/>
    public SlotSet Suspended { get; private set; } = SlotSet.Empty;

    public OutageArbiter Arbiter { get; private set; } = new();

    /// <summary>Decides where this node may apply updates. If it is null, that is in every served slot.</summary>
    public UpdateArbiter? Updates { get; set; }

    /// <summary>The slots in any state but None.</summary>
    public ReplicaSlots Stored { get; private set; } = ReplicaSlots.Empty;

    /// <summary>The stored slots of which this node has received all entries.</summary>
    public SlotSet Complete { get; private set; } = SlotSet.Empty;

    /// <summary>The slots whose owner became unreachable, until another owner is known.</summary>
    public SlotSet Lost { get; private set; } = SlotSet.Empty;

    /// <summary>The slots that this node would take over, and that have had no owner since the round began.</summary>
    public SlotSet OwnerlessInThisRound { get; private set; } = SlotSet.Empty;

    /// <summary>
    /// The slots that had no owner during the previous round. This node takes them over if they have none during the
    /// current round either.
    /// </summary>
    public SlotSet OwnerlessInLastRound { get; private set; } = SlotSet.Empty;

    /// <summary>The number of this node's latest request for a fresh status from every member.</summary>
    public long Round { get; private set; }

    /// <summary>
    /// The round, at least <see cref="Round"/>, that a member must have answered for its claim to one of this node's
    /// slots to count. Only members with such a claim are asked.
    /// </summary>
    public long ClaimRound { get; private set; }

    /// <summary>Whether some member has neither sent a status nor been found down since this node started.</summary>
    public bool IsJoining { get; private set; } = true;

    /// <summary>Whether this node is cut off. It then forgets no member, so that it notices their exit.</summary>
    public bool IsCutOff { private get; set; }

    public bool IsLeaving { get; private set; }

    /// <summary>The lowest and the highest replica count of any group on any member.</summary>
    public (int Min, int Max) ReplicaCounts => _replicaCounts;

    /// <summary>How many slots fit on this node. The driver sets it before it reads a status.</summary>
    public SlotCapacity Capacity { get; set; }

    /// <summary>
    /// The capacity that is assumed for a member without any complete copy, which cannot know the size of a slot.
    /// </summary>
    public SlotCapacity EmptyMemberCapacity { get; set; }

    /// <summary>
    /// The other members, and the processes that are not in the member list but may still have slots.
    /// </summary>
    public IEnumerable<PeerState> Peers => _peers.Values;

    /// <summary>Whether a member that is not down has yet to answer the current round.</summary>
    public bool IsInRound =>
        Peers.Any(peer => peer.Presence is Presence.Unknown || (peer.IsUp && peer.AnsweredRound < Round));

    /// <summary>
    /// Whether this leaving node has handed over all entries, or all other members are leaving or absent.
    /// </summary>
    public bool CanExit => !IsInRound && (Stored.Any.IsEmpty || !Peers.Any(CouldAcceptSlots));

    /// <summary>Whether no reachable member has writes for the slots that this node serves.</summary>
    public bool HasAllWrites =>
        !IsInRound && !UpPeers.Any(peer => Owned.Overlaps(peer.Owned) || Owned.Overlaps(peer.Status!.Draining));

    /// <summary>Whether every slot is in its final state, so that this node waits for no other member.</summary>
    public bool IsSettled => !_isMoving && !UpPeers.Any(IsWaitingFor);

    private IEnumerable<PeerState> UpPeers => Peers.Where(peer => peer.IsUp);

    /// <summary>The slots in the Owner and Sealed states, which other members must not take over.</summary>
    private SlotSet Claimed => Owned | SlotSet.Union(Peers, peer => peer.Sealed);

    /// <summary>The sealed slots whose transfer has been sent, and cannot be withdrawn.</summary>
    private SlotSet Transferring => SlotSet.Union(Peers, peer => peer.Transfer?.Slots ?? SlotSet.Empty);

    /// <summary>The slots that neither this node nor a reachable member claims.</summary>
    private SlotSet Ownerless => _slots - Claimed - SlotSet.Union(UpPeers, peer => peer.Owned);

    private SlotSet Wanted => _ownerSelector!.GetPreferred(_name);

    /// <summary>The yielded slots that will migrate back to this node.</summary>
    private SlotSet Returning => Yielded.IsEmpty ? Yielded : Yielded & Wanted;

    public PeerState? FindPeer(string name) => _peers.GetValueOrDefault(name);

    /// <summary>Returns whether this node may need another status from a member, or to learn of its failure.</summary>
    public bool IsWaitingFor(PeerState peer) => _isMoving || !peer.IsUp || !IsAtRest(peer);

    /// <summary>Returns the slots that reachable owners replicate here, and of which no copy is complete yet.</summary>
    public SlotSet GetMissingCopies()
    {
        // An owner announces no copies while it has not heard from this process, or considers this node unlisted or
        // down, and therefore wants this node's slots. Until then, expect the copies that the placement assigns.
        IEnumerable<PeerState> unaware =
            UpPeers.Where(peer => peer.Status!.AcknowledgedRunId != _runId || peer.Status.Wanted.Overlaps(Wanted));
        SlotSet expected = GetCopies(_name, SlotSet.Union(unaware, peer => peer.Owned)).Any;
        return (expected | SlotSet.Union(UpPeers, peer => peer.Status!.Replicated.Any)) - Complete;
    }

    /// <summary>Returns whether a member lacks none of this node's writes, apart from the keys in its stream.</summary>
    public bool HasSentWrites(PeerState peer) =>
        peer is { IsUp: true, Scan: null, Superseded.IsEmpty: true, Yielding.IsEmpty: true }
        && !peer.Owned.Overlaps(Owned | Draining);

    /// <summary>
    /// Returns the member with the given name, or null if it is missing from the list.
    /// </summary>
    public Member? FindListedMember(string name) =>
        _table.Members.IndexOf(name) is >= 0 and var index ? _table.Members.Members[index] : null;

    /// <summary>
    /// Starts a node whose members all start now, empty and with the same list and run ID, so that they can serve their
    /// slots without exchanging a status.
    /// </summary>
    public void OnFounding()
    {
        UpdatePlacement();
        Owned = Wanted;
        foreach (PeerState peer in Peers)
        {
            SlotSet owned = _ownerSelector!.GetPreferred(peer.Name);
            ReplicaSlots replicated = GetCopies(_name, owned);
            peer.Presence = Presence.Up;
            peer.Generation = 0;
            peer.Replicated = GetCopies(peer.Name, Owned);
            peer.Synced = peer.Replicated.Any;
            peer.Status = new SlotStatus(_runId)
            {
                RingChecksum = _table.RingChecksum,
                Wanted = owned,
                Owned = owned,
                Complete = GetCopies(peer.Name, _slots).Any,
                Replicated = replicated,
                Synced = replicated.Any,
            };
        }

        Step();
    }

    /// <summary>Starts handing over all slots and replicas.</summary>
    public void OnLeaving()
    {
        _isAnnouncingLeave |= !IsLeaving && _table.IsLargeCluster;
        IsLeaving = true;
        OnRoundRequested();
    }

    /// <summary>Asks every member for a fresh status. This is also the first event of a node that joins.</summary>
    public void OnRoundRequested()
    {
        Round = ++ClaimRound;
        Step();
    }

    /// <summary>Suspends all slots after a pause of this process, and asks whether they have been taken over.</summary>
    public void OnResumed()
    {
        // That includes the slots of a transfer that has waited during the pause, and that its source has taken back.
        Unconfirmed = _slots;
        foreach (PeerState peer in Peers.Where(peer => !peer.IsLost)) peer.SideSize = SlotStatus.SideSizeAfterPause;
        OnRoundRequested();
    }

    public void OnMembersChanged(SlotTable table)
    {
        _table = table;
        AddMembers();
        Step();
    }

    /// <summary>Handles a change of the lowest or highest replica count of any group on any member.</summary>
    public void OnReplicaCountsChanged((int Min, int Max) replicaCounts)
    {
        _replicaCounts = replicaCounts;
        Step();
    }

    /// <summary>Records a member's status. The driver discards a status that is older than an earlier one.</summary>
    /// <param name="name">The member's name.</param>
    /// <param name="status">The member's status.</param>
    /// <param name="isReachable">Whether this node can send to the member too.</param>
    /// <param name="introduced">The names of the owners that the member introduces to this node.</param>
    public void RecordStatus(string name, SlotStatus status, bool isReachable, IEnumerable<string> introduced)
    {
        // 1. Another run ID means that the previous process, and everything that it stored, is gone.
        PeerState? peer = _peers.GetValueOrDefault(name);
        if (peer is null || (peer.Status is { } known && known.RunId != status.RunId))
        {
            if (peer is not null) MarkDown(peer, Presence.Absent);
            peer = AddPeer(name, Presence.Absent);
        }

        // 2. Ignore the parts of the status that are meant for an earlier process of this node.
        if (status.AcknowledgedRunId != _runId)
        {
            status = status with { Synced = SlotSet.Empty, Transfer = null, Generation = 0 };
        }
        else
        {
            peer.AnsweredRound = Math.Max(peer.AnsweredRound, status.AcknowledgedRound);
            if (peer.Transfer?.Id == status.AcknowledgedTransferId) CompleteTransfer(peer);
        }

        // 3. Start over if either node has dropped entries that the other had sent.
        if (status.Generation != peer.Status?.Generation)
        {
            peer.Transfer = null;
            ClearSynced(peer, _slots);
        }

        if (status.AcknowledgedGeneration != peer.Generation)
        {
            status = status with { Synced = SlotSet.Empty, Transfer = null };
        }

        // 4. Accept a transfer. Its sender claims the slots until it has seen the acknowledgement.
        if (status.Transfer is { } transfer)
        {
            if (transfer.Id > peer.AcceptedTransferId) AcceptTransfer(peer, transfer);
            status = status with { Owned = status.Owned - transfer.Slots };
        }

        SlotSet ownedBefore = peer.Owned;
        peer.Status = status;
        if (isReachable) peer.Presence = Presence.Up;
        if (peer.IsUp) OutageArbiter.OnStatus(peer, ownedBefore, UpPeers);

        // 5. Ask the introduced members too before taking over or resuming any slot, because they may own it.
        if (!introduced.All(_peers.ContainsKey) && !(Ownerless | Unconfirmed).IsEmpty) AddUnknownPeers(introduced);
        _hasRecordedEvents = true;
    }

    /// <summary>
    /// Makes a member send all entries again instead of transferring slots of which this node lacks some entries. Call
    /// it before <see cref="RecordStatus"/>, which then ignores the transfer.
    /// </summary>
    /// <returns>False if the status has no transfer that this node would accept.</returns>
    public bool TryRefuseTransfer(string name, SlotStatus status)
    {
        if (FindPeer(name) is not { } peer || status.AcknowledgedGeneration != peer.Generation) return false;
        if (status.Transfer is not { } transfer || transfer.Id <= peer.AcceptedTransferId) return false;
        peer.Generation = ++_lastId;
        return true;
    }

    /// <summary>Records that a scan has sent a member all entries of its slots.</summary>
    public void RecordCompletedScan(string name, SyncRequest scan)
    {
        if (_peers.GetValueOrDefault(name) is not { } peer || peer.Scan != scan) return;
        peer.Synced |= peer.Scanning;
        peer.Scanning = SlotSet.Empty;
        _hasRecordedEvents = true;
    }

    /// <summary>Sets <see cref="PeerState.HasBacklog"/>, which delays transfers to a returned member.</summary>
    public void RecordBacklog(string name, bool hasBacklog)
    {
        _peers.GetValueOrDefault(name)?.HasBacklog = hasBacklog;
        _hasRecordedEvents = true;
    }

    /// <summary>Applies the transitions that follow from the recorded events.</summary>
    public void ApplyRecordedEvents()
    {
        if (_hasRecordedEvents) Step();
    }

    /// <summary>Handles a member that has become unreachable, or has been so for long enough to be replaced.</summary>
    /// <param name="name">The member's name.</param>
    /// <param name="isAbsent">Whether to replace the member as a replica.</param>
    /// <param name="hasEnded">Whether the member's process is known to have exited or completed a leave.</param>
    public void OnPeerDown(string name, bool isAbsent, bool hasEnded = false)
    {
        if (!_peers.TryGetValue(name, out PeerState? peer)) return;
        if (hasEnded) CancelReservation(peer);
        else if (peer.IsUp && Updates is not null) Reserve(peer);
        bool staysAbsent = peer.Presence is Presence.Absent or Presence.Unknown;
        MarkDown(peer, isAbsent || staysAbsent ? Presence.Absent : Presence.Down);
        Step();
    }

    /// <summary>Lets this node update the slots of a member that has been lost, or catching up, for too long.</summary>
    public void RecordReservationExpiry(string name)
    {
        _peers.GetValueOrDefault(name)?.Reserved = SlotSet.Empty;
        _hasRecordedEvents = true;
    }

    /// <summary>Stops waiting for the status of a member that is reachable, but does not send its status.</summary>
    public void RecordSilence(string name)
    {
        if (!_peers.TryGetValue(name, out PeerState? peer)) return;
        if (peer.Presence is Presence.Unknown) peer.Presence = Presence.Absent;
        else peer.AnsweredRound = ClaimRound;
        _hasRecordedEvents = true;
    }

    /// <summary>
    /// Handles a member that must be sent all entries again, for example because its queued writes were dropped.
    /// </summary>
    public void OnResyncNeeded(string name)
    {
        if (_peers.TryGetValue(name, out PeerState? peer)) ClearSynced(peer, _slots);
        Step();
    }

    public void OnFlushCompleted(string name, SyncRequest flush)
    {
        if (_peers.GetValueOrDefault(name) is not { } peer || peer.Flush != flush) return;
        Draining -= flush.Slots;
        Yielded -= flush.Slots - Wanted;
        if (flush.IsMigration) peer.Transfer = new SlotTransfer(++_lastId, peer.Sealed);
        Step();
    }

    /// <summary>
    /// Resumes serving the sealed slots of a flush that takes too long, and starts their migration over.
    /// </summary>
    public void OnFlushTimedOut(string name, SyncRequest flush)
    {
        if (_peers.GetValueOrDefault(name) is not { } peer || peer.Flush != flush) return;
        ClearSynced(peer, peer.Sealed);
        Step();
    }

    /// <summary>Returns the status to send to each of the <see cref="Peers"/>.</summary>
    public Dictionary<PeerState, SlotStatus> GetStatuses()
    {
        SlotSet claimed = Claimed;
        SlotSet wanted = Wanted - Transferring;
        var unreachable = new MemberSet(Peers.Where(peer => peer.IsLost && !peer.IsLeaving).Select(peer => peer.Name));
        return Peers.ToDictionary(peer => peer, peer => new SlotStatus(_runId)
        {
            RingChecksum = _table.RingChecksum,
            IsLeaving = IsLeaving,
            Wanted = wanted,
            Owned = claimed,
            Draining = Draining,
            Complete = Complete,
            Yielded = Yielded,
            Partial = Arbiter.Partial,
            Unreachable = unreachable,
            Capacity = Capacity,
            Round = ClaimRound > Round && claimed.Overlaps(peer.Owned) ? ClaimRound : Round,
            SideSize = peer.SideSize,
            Superseded = peer.Superseded,
            Covered = peer.Covered & claimed,
            Replicated = peer.Replicated & claimed,
            Synced = peer.Synced & claimed,
            Transfer = peer.Transfer,
            Generation = peer.Generation,
            AcknowledgedRunId = peer.Status?.RunId ?? 0,
            AcknowledgedGeneration = peer.Status?.Generation ?? 0,
            AcknowledgedRound = peer.Status?.Round ?? 0,
            AcknowledgedTransferId = peer.AcceptedTransferId,
        });
    }

    /// <summary>
    /// Returns the reachable owners that may be missing from a member's list, the most likely ones first: those that
    /// this node does not list either, and then those that this node has met last.
    /// </summary>
    /// <param name="hasSameMembers">Whether the member has the same member list as this node.</param>
    public IEnumerable<PeerState> GetIntroductions(bool hasSameMembers) => UpPeers
        .Where(other => !other.Owned.IsEmpty && !(hasSameMembers && IsListed(other)))
        .Reverse()
        .OrderBy(IsListed);

    /// <summary>Returns the snapshot by which requests are served, redirected and replicated.</summary>
    /// <param name="getMember">Returns the address and identity of a peer.</param>
    public SlotStates GetStates(Func<PeerState, Member> getMember) => new(Owned - Suspended, Wanted - Owned)
    {
        IsJoining = IsJoining,
        Awaited = new(Peers.Where(peer => peer.IsAwaited).Select(peer => peer.Name)),
        BlockedUpdates = Updates?.FindBlocked(Peers, Owned, Round),
        Sealed = Claimed - Owned,
        Suspended = Suspended,
        Draining = Draining,
        Yielded = Yielded,
        Outdated = new(Peers.Where(peer => peer.IsLost || !peer.Superseded.IsEmpty).Select(peer => peer.Name)),
        Migrating = SlotSet.Union(Peers, peer => peer.Migrating | peer.Sealed) | Draining,
        Stored = Stored,
        Complete = Complete,
        Peers = [.. Peers.Select(peer => new PeerSlots(getMember(peer), peer.IsUp)
        {
            RunId = peer.Status?.RunId ?? 0,
            IsFull = peer is { IsUp: true, Status.Capacity.IsFull: true },
            Served = peer.IsUp ? peer.Served | peer.Sealed | _heirs.GetValueOrDefault(peer.Name, SlotSet.Empty)
                : SlotSet.Empty,
            Complete = GetCurrentCopies(peer.Name),
            Covered = peer.Covered,
            Outgoing = peer.Replicated,
            Withheld = peer.IsUp ? peer.Withheld : SlotSet.Empty,
            Incoming = peer.Status?.Replicated ?? ReplicaSlots.Empty,
        })],
    };

    /// <summary>Returns an independent copy, with which a test can explore several orders of events.</summary>
    public SlotStateMachine Clone()
    {
        var clone = (SlotStateMachine)MemberwiseClone();
        clone._peers = new(Peers.Select(peer => KeyValuePair.Create(peer.Name, peer.Clone())), StringComparer.Ordinal);
        clone.Arbiter = Arbiter.Clone();
        clone.Updates = Updates?.Clone();
        return clone;
    }

    // Applies the transitions that follow from the current state, whichever event has caused it.
    private void Step()
    {
        // 1. Take over: become the owner of the slots that have none, and whose heir is this node.
        if (Updates?.CountMembers(_peers.Values, Claimed) is true) Round = ++ClaimRound;
        UpdatePlacement();
        var ownedByPeers = SlotSet.Union(UpPeers, peer => peer.Owned);
        SlotSet ownerless = _slots - Claimed - ownedByPeers;
        TakeOver(ownerless);

        // 2. Yield: stop serving the slots whose writes this node may have missed in an outage.
        Arbiter.Update(_peers.Values, Claimed, _table, IsListed(_name));
        Yield();
        Suspend();

        // 3. Migrate: hand over the slots that another member should own.
        _isAnnouncingLeave &= IsInRound;
        SlotSet unwanted = _isAnnouncingLeave ? SlotSet.Empty : Claimed - Wanted;
        foreach (PeerState peer in Peers) HandOver(peer, unwanted);

        // 4. Replicate: choose the members that receive this node's writes, and send them the entries that they lack.
        SlotSet claimed = Claimed;
        ChooseReplicas(claimed);
        foreach (PeerState peer in Peers) RequestScanAndFlush(peer);
        OutageArbiter.EndOutages(UpPeers, claimed, Round);
        Updates?.Release(UpPeers, claimed, Round, IsInRound);

        // 5. Retain: drop the slots in which this node has no role.
        IsJoining &= Peers.Any(peer => peer.Presence is Presence.Unknown);
        UpdateStored(claimed | Draining | Yielded, ownedElsewhere: ownedByPeers | _transferred);
        _transferred = SlotSet.Empty;

        // 6. Forget the processes that are neither members nor reachable, unless writes or updates wait for them.
        foreach (PeerState peer in Peers.Where(peer => peer.IsDown && !IsListed(peer)).ToArray())
        {
            if (!peer.Synced.IsEmpty || peer.IsAwaited || IsCutOff) continue;
            _peers.Remove(peer.Name);
            Arbiter.Remember(peer);
        }

        SlotSet disputed = Suspended | SlotSet.Union(UpPeers, peer => peer.Superseded);
        _isMoving = !(ownerless | disputed | Draining | (Wanted - Owned)).IsEmpty || IsLeaving || !HasAllWrites;
        _hasRecordedEvents = false;
    }

    private void TakeOver(SlotSet ownerless)
    {
        // Find each slot's heir.
        Lost &= ownerless;
        _heirs = _ownerSelector!.SelectFirstCopies(ownerless, GetCurrentCopies);
        SlotSet uncopied = ownerless - SlotSet.Union(_heirs.Values, slots => slots);
        foreach (PeerState peer in UpPeers) AddHeir(peer.Name, uncopied);
        AddHeir(_name, uncopied);

        // Take over the lost slots at once, and the others after two rounds. The loop repeats only if no member is up,
        // because a round then ends as soon as it starts.
        SlotSet inherited = _heirs[_name];
        SlotSet candidates = inherited | GetUnwantedSlots(uncopied);
        SlotSet taken = inherited & Lost;
        OwnerlessInThisRound &= candidates;
        OwnerlessInLastRound &= candidates;
        while (!IsInRound)
        {
            taken |= OwnerlessInThisRound & OwnerlessInLastRound;
            OwnerlessInLastRound = OwnerlessInThisRound - taken;
            OwnerlessInThisRound = candidates - taken;
            if (OwnerlessInThisRound.IsEmpty) break;
            Round = ++ClaimRound;
        }

        Inherit(taken);

        void AddHeir(string name, SlotSet slots) =>
            _heirs[name] = _heirs.GetValueOrDefault(name, SlotSet.Empty) | (_ownerSelector.GetPreferred(name) & slots);
    }

    private void Inherit(SlotSet slots)
    {
        if (slots.IsEmpty) return;
        if (_replicaCounts.Max > 0) Arbiter.AddPartial(slots - _completeInAllGroups);
        Owned |= slots;
        Draining -= slots;
        Yielded -= slots;
        Lost -= slots;
    }

    // Returns the slots that no member would take over otherwise: all members are leaving, or the preferred member has
    // a different member list and prefers another. Of two such members, the one with the lower name takes the slot.
    private SlotSet GetUnwantedSlots(SlotSet slots)
    {
        if (slots.IsEmpty || !IsListed(_name)) return SlotSet.Empty;
        if (!_ownerSelector!.HasPreferredOwners) return slots;
        IEnumerable<PeerState> disagreeing = UpPeers.Where(peer =>
            !HasSameMembers(peer) && string.CompareOrdinal(_name, peer.Name) < 0);
        return IsLeaving
            ? SlotSet.Empty
            : slots & SlotSet.Union(disagreeing, peer => _ownerSelector.GetPreferred(peer.Name) - peer.Status!.Wanted);
    }

    private void Yield()
    {
        foreach (PeerState peer in UpPeers.Where(peer => peer.IsOnLargerSide))
        {
            // Owner → Draining. The member's claim must be current: it may have passed the slot on, even to this node.
            if (peer.AnsweredRound != ClaimRound) continue;
            SlotSet ownedTwice = (Claimed - Transferring) & peer.Owned;
            if (ownedTwice.IsEmpty) continue;
            foreach (PeerState target in Peers) target.Sealed -= ownedTwice;
            Owned -= ownedTwice;
            Complete -= ownedTwice;
            Yielded |= ownedTwice;
            Draining |= ownedTwice;
        }

        // If a slot will come back, only the groups with replicas are drained (see ChooseReplicas).
        Draining |= Yielded - Wanted;
        if (_replicaCounts.Max == 0) Draining -= Returning;
        Invariant.Assert(!Yielded.Overlaps(Owned), "A yielded slot is not served until it has been transferred back.");
    }

    private void Suspend()
    {
        if (!Unconfirmed.IsEmpty) Unconfirmed = IsInRound ? Unconfirmed - GetConfirmedSlots() : SlotSet.Empty;

        // A replica of an owner that this node cannot reach will take the slot over if that owner has failed.
        IEnumerable<PeerState> larger = UpPeers.Where(peer => peer.IsOnLargerSide);
        var superseded = SlotSet.Union(larger, peer => peer.Status!.Superseded & peer.Status.Complete);

        // A slot that is shared with an owner on an equal side must remain free to migrate.
        IEnumerable<PeerState> equals = UpPeers.Where(peer => !peer.IsOnLargerSide);
        if (!superseded.IsEmpty) superseded -= SlotSet.Union(equals, peer => peer.Owned);
        Suspended = (Unconfirmed | superseded) & Claimed;
    }

    // Returns the unconfirmed slots whose possible heirs have answered, so that no other member delays them.
    private SlotSet GetConfirmedSlots()
    {
        Dictionary<string, SlotSet> heirs = _ownerSelector!.SelectFirstCopies(
            Unconfirmed, name => FindPeer(name) is { IsDown: false, IsLeaving: false } ? _slots : SlotSet.Empty);
        PeerState[] answered = [.. UpPeers.Where(peer => peer.AnsweredRound >= Round && HasSameMembers(peer))];
        var untaken = SlotSet.Union(answered, peer => heirs.GetValueOrDefault(peer.Name, SlotSet.Empty) - peer.Owned);
        return untaken - SlotSet.Union(UpPeers.Except(answered), peer => peer.Status!.Complete);
    }

    private void HandOver(PeerState peer, SlotSet unwanted)
    {
        // Unless this node is leaving, the member must agree. Otherwise two members with different member lists could
        // pass a slot back and forth.
        SlotSet due = peer.IsUp ? _ownerSelector!.GetPreferred(peer.Name) & unwanted : SlotSet.Empty;
        if (!IsLeaving && peer.IsUp) due &= peer.Status!.Wanted;

        // Owner → Sealed, or back if the conditions no longer hold. A transfer that was sent cannot be withdrawn.
        if (peer.Transfer is null)
        {
            SlotSet candidates = Owned | peer.Sealed;
            SlotSet confirmed = due.IsEmpty ? due : (due & GetCaughtUpSlots(peer)) - Suspended;
            peer.Sealed = candidates & confirmed & peer.Replicated[_replicaCounts.Min];
            Owned = candidates - peer.Sealed;
        }

        peer.Migrating = (Owned & due) | peer.Sealed;
    }

    // Returns the slots that a member could serve as soon as their last writes are flushed.
    private SlotSet GetCaughtUpSlots(PeerState peer)
    {
        if (peer.HasBacklog) return SlotSet.Empty;
        SlotSet slots = (peer.Synced & peer.Status!.Complete) - peer.Yielding;
        if (IsLeaving || peer.Status.Yielded.IsEmpty) return slots;

        // The requests of a member that does not reach the returned owner yet would fail.
        bool isReunited = UpPeers.All(other => HasSameMembers(other) && !other.HasLost(peer) && !peer.HasLost(other));
        return isReunited ? slots : slots - peer.Status.Yielded;
    }

    private void ChooseReplicas(SlotSet claimed)
    {
        // A former replica remains a spare replica until the members that replace it have been synced.
        var desired = Peers.ToDictionary(peer => peer, peer => GetAffordableCopies(peer, claimed));
        var incomplete = new SlotSet[_replicaCounts.Max + 1];
        for (int count = 0; count < incomplete.Length; count++)
        {
            incomplete[count] =
                SlotSet.Union(Peers, peer => desired[peer][count] - (peer.Synced & peer.Replicated[count]));
        }

        foreach (PeerState peer in Peers)
        {
            ReplicaSlots before = peer.Replicated;
            ReplicaSlots inSync = before & peer.Synced;
            if (peer.IsUp && IsListed(peer))
            {
                ReplicaSlots spare = peer.Status!.Capacity.RefusesReplicas
                    ? ReplicaSlots.Empty
                    : Create(count => inSync[count] & incomplete[count]);
                ReplicaSlots drained = ExceptRetainedGroups(Draining & peer.Owned);
                peer.Replicated = Create(count => desired[peer][count] | spare[count] | drained[count] | peer.Sealed);
            }
            else
            {
                // Keep queuing the writes that the member misses (hinted handoff), so that it needs no scan later.
                SlotSet kept = peer.IsUp ? (claimed | Yielded) & (peer.Owned | peer.Status!.Yielded) : claimed | Lost;
                peer.Replicated = inSync & kept;
            }

            peer.Withheld = GetCapacity(peer).IsLimited
                ? GetCopies(peer.Name, claimed).GetSlotsMissingFrom(desired[peer] | peer.Replicated)
                : SlotSet.Empty;
            ClearSynced(peer, (before.Any - peer.Replicated.Any) | peer.Replicated.GetSlotsMissingFrom(before));
        }
    }

    // Returns the slots for all groups, except for the groups without replicas in the slots that this node has yielded
    // and will get back. The other owner started those empty, and needs none of their entries.
    private ReplicaSlots ExceptRetainedGroups(SlotSet slots) =>
        slots.IsEmpty ? ReplicaSlots.Empty : Create(count => count == 0 ? slots - Returning : slots);

    // A member that cannot store all slots that it is assigned gets no further replicas, because they would take the
    // space for clients' writes. It receives the slots that it is to own, and keeps the replicas that it has, unless
    // it needs their memory for those slots (see ReplicaDisplacer).
    private ReplicaSlots GetAffordableCopies(PeerState peer, SlotSet claimed)
    {
        ReplicaSlots copies = GetCopies(peer.Name, claimed);
        if (GetCapacity(peer) is not { IsLimited: true } capacity) return copies;
        int limitedCount = Math.Min(capacity.ReplicaCount, _replicaCounts.Max);
        if (_ownerSelector!.CountCopies(peer.Name, limitedCount) <= capacity.MaxSlots) return copies;

        // A complete copy proves only that the member has the slot in the groups with the most replicas.
        SlotSet allowed = _ownerSelector.GetPreferred(peer.Name) | peer.Replicated[limitedCount];
        if (limitedCount == _replicaCounts.Max) allowed |= peer.Status!.Complete;
        if (capacity.RefusesReplicas) allowed = peer.Migrating;
        return Create(count => count <= limitedCount ? copies[count] & allowed : copies[count]);
    }

    private SlotCapacity GetCapacity(PeerState peer)
    {
        if (peer.Status is not { } status) return default;
        return status is { Complete.IsEmpty: true, Capacity.IsLimited: false } ? EmptyMemberCapacity : status.Capacity;
    }

    private void RequestScanAndFlush(PeerState peer)
    {
        bool canSend = peer.IsUp && IsListed(peer);

        // A scan can make the member drop entries (see OutageHistory), so the member must hand its writes over first.
        SlotSet unsynced = canSend ? peer.Replicated.Any - peer.Synced : SlotSet.Empty;
        SlotSet served = (unsynced | peer.Scanning) & Owned;
        SlotSet awaited = canSend && !served.IsEmpty ? served & GetAwaitedSlots(peer) : SlotSet.Empty;
        if (!canSend || peer.Scanning.Overlaps(awaited)) peer.Scanning = SlotSet.Empty;
        if (peer.Scanning.IsEmpty)
        {
            // Send the slots that the member is to own before its replicas, so that it can start serving earlier.
            SlotSet missing = unsynced - awaited - Suspended;
            SlotSet migrating = missing & (peer.Migrating | Draining);
            peer.Scanning = migrating.IsEmpty ? missing : migrating;
            peer.Scan = missing.IsEmpty ? null : new SyncRequest(peer.Scanning, isMigration: !migrating.IsEmpty);
        }

        SlotSet toTransfer = peer.Transfer is null ? peer.Sealed : SlotSet.Empty;

        // If two members claim a slot, one claim may be outdated, so a flush to that member must not end the draining.
        // That does not matter if the slot comes back, and both members wait for the draining to end.
        SlotSet drained = Draining & peer.Synced;
        IEnumerable<PeerState> others = UpPeers.Where(other => other != peer);
        if (!drained.IsEmpty) drained -= SlotSet.Union(others, other => other.Owned) - Returning;
        SlotSet toFlush = canSend ? toTransfer | drained : SlotSet.Empty;
        bool isMigration = !toTransfer.IsEmpty;
        if (peer.Flush?.IsMigration == isMigration && peer.Flush.Slots.Equals(toFlush)) return;
        peer.Flush = toFlush.IsEmpty ? null : new SyncRequest(toFlush, isMigration);
    }

    // Returns the slots that this node must not scan to a member yet.
    private SlotSet GetAwaitedSlots(PeerState peer)
    {
        // A second owner with a different member list may keep its slots, so nothing waits for that owner.
        SlotSet incoming = HasSameMembers(peer) ? peer.Status!.Draining | peer.Owned : peer.Status!.Draining;

        // This node's old entries must not mix with the member's replica of a third node.
        SlotSet outdated = peer.Status.Superseded - peer.Owned;
        return (incoming - peer.Migrating) | peer.Yielding | outdated;
    }

    // This is the one rule for retaining entries. This node retains a slot's entries while it claims or drains the
    // slot, while an owner replicates the slot here, and while the slot has no owner. It drops all other entries, so
    // that they cannot reappear as stale values.
    private void UpdateStored(SlotSet held, SlotSet ownedElsewhere)
    {
        ReplicaSlots before = Stored;
        ReplicaSlots retained = (before - ownedElsewhere) | held;
        Stored = ReplicaSlots.Union([retained, .. UpPeers.Select(peer => peer.Status!.Replicated)]);

        // A joining node confirms no copy, and so receives no transfer. A member that has not answered yet may still
        // consider this node down, and would read from a fallback node that no longer has the entries.
        SlotSet synced = IsJoining ? SlotSet.Empty : SlotSet.Union(UpPeers, peer => peer.Status!.Synced);
        Complete = (Complete | Claimed | synced) & Stored.Any;
        int fewestReplicas = Math.Max(_replicaCounts.Min, 1);
        var syncedInAll = SlotSet.Union(UpPeers, peer => peer.Status!.Synced & peer.Status.Replicated[fewestReplicas]);
        _completeInAllGroups = (_completeInAllGroups | Claimed | syncedInAll) & Complete & Stored[fewestReplicas];

        // An unreachable owner assumes that this node still has its entries. A new generation tells it otherwise.
        SlotSet dropped = before.GetSlotsMissingFrom(Stored);
        foreach (PeerState peer in Peers.Where(peer => peer is { IsUp: false, Status: not null }))
        {
            if (dropped.Overlaps(peer.Status!.Replicated.Any)) peer.Generation = ++_lastId;
        }
    }

    private void Reserve(PeerState peer)
    {
        // The status that reports the member's newest slots may have been deferred.
        peer.Reserved |= (peer.Owned | _ownerSelector!.GetPreferred(peer.Name)) - Claimed;
        peer.IsMissing = true;
        if (peer.Transfer is not { } transfer) return;

        // The member can still accept the transfer, until it has answered a later status.
        peer.Reserved |= transfer.Slots;
        Round = ++ClaimRound;
    }

    private static void CancelReservation(PeerState peer)
    {
        peer.IsMissing = false;
        peer.Reserved = SlotSet.Empty;
    }

    private void MarkDown(PeerState peer, Presence presence)
    {
        bool wasUp = peer.IsUp;
        peer.Presence = presence;

        // Sealed → Draining, because the member may have accepted the transfer and passed the slots on. Without a
        // transfer, Sealed → Owner.
        SlotSet transferred = peer.Transfer?.Slots ?? SlotSet.Empty;
        Owned |= peer.Sealed - transferred;
        Draining |= transferred;
        Lost |= transferred;
        peer.Sealed = SlotSet.Empty;
        peer.Transfer = null;
        if (!wasUp) return;
        OutageArbiter.OnLost(peer, Claimed);

        // The member has all of this node's entries in the slots that it owns, so it will need only the later writes.
        SlotSet held = Claimed | Draining;
        Lost |= peer.Owned;
        AssumeSynced(peer, peer.Owned - held);

        // Replica → Draining, because even an incomplete copy may have writes that the next owner lacks.
        Draining |= peer.Status!.Replicated.Any - held;

        // Replica → Owner, if the only other claim is an outdated one.
        var outdated = SlotSet.Union(UpPeers.Where(other => other.IsOnSmallerSide), other => other.Superseded);
        Inherit((outdated & peer.Served & Complete) - Claimed);
    }

    private void AcceptTransfer(PeerState source, SlotTransfer transfer)
    {
        source.AcceptedTransferId = transfer.Id;
        SlotSet gained = (transfer.Slots & _slots) - Claimed;
        foreach (PeerState peer in Peers) ClearSynced(peer, gained);

        // The source has all of this node's entries, except for those that may have come from another owner.
        var fromOthers = SlotSet.Union(UpPeers.Where(peer => peer != source), peer => peer.Status!.Replicated.Any);
        AssumeSynced(source, gained - Draining - fromOthers);
        Owned |= gained;
        Draining -= gained;
        Yielded -= gained;

        // The statuses received so far may still contain the claim of an earlier owner.
        ClaimRound++;
    }

    // Sealed → Replica
    private void CompleteTransfer(PeerState target)
    {
        _transferred |= target.Sealed;
        target.MigratedSlotCount += target.Sealed.Count;
        target.Sealed = SlotSet.Empty;
        target.Transfer = null;
    }

    private void AssumeSynced(PeerState peer, SlotSet slots)
    {
        ReplicaSlots shared = ExceptRetainedGroups(slots);
        peer.Replicated |= shared;
        peer.Synced |= shared.Any;
    }

    private static void ClearSynced(PeerState peer, SlotSet slots)
    {
        peer.Synced -= slots;
        peer.Scanning -= slots;
    }

    private void UpdatePlacement()
    {
        Presence[] presences = [.. _table.Members.Members.Select(member => GetPresence(member.Name))];
        if (_ownerSelector?.Matches(_table, presences) is not true)
        {
            _ownerSelector = new OwnerSelector(_slots, _table, presences);
        }

        Presence GetPresence(string name)
        {
            PeerState? peer = _peers.GetValueOrDefault(name);
            bool isLeaving = name == _name ? IsLeaving : peer is { IsLeaving: true };
            if (isLeaving) return Presence.Absent;
            return peer is null or { Presence: Presence.Unknown } ? Presence.Up : peer.Presence;
        }
    }

    private void AddMembers() => AddUnknownPeers(_table.Members.Members.Select(member => member.Name));

    // A node that the list omits has no peers, unless it has been an owner before.
    private void AddUnknownPeers(IEnumerable<string> names)
    {
        if (!IsListed(_name) && Stored.Any.IsEmpty) return;
        foreach (string name in names)
        {
            if (name != _name && !_peers.ContainsKey(name)) AddPeer(name, Presence.Unknown);
        }
    }

    private PeerState AddPeer(string name, Presence presence)
    {
        var peer = new PeerState(name) { Presence = presence, Generation = ++_lastId };
        if (!Unconfirmed.IsEmpty) peer.SideSize = SlotStatus.SideSizeAfterPause;
        Arbiter.Restore(peer);
        return _peers[name] = peer;
    }

    private bool IsListed(string name) => FindListedMember(name) is not null;

    private bool IsListed(PeerState peer) => IsListed(peer.Name);

    private bool CouldAcceptSlots(PeerState peer) =>
        IsListed(peer) && !peer.IsLeaving && peer.Presence is not Presence.Absent;

    private bool IsAtRest(PeerState peer) =>
        IsListed(peer) && !peer.IsLeaving && peer.Migrating.IsEmpty && HasSameMembers(peer);

    private bool HasSameMembers(PeerState peer) => peer.Status?.RingChecksum == _table.RingChecksum;

    // Returns the slots of which a member has a complete copy, unless that copy is behind after an outage.
    private SlotSet GetCurrentCopies(string name)
    {
        if (name == _name) return Complete - _transferred - Yielded;
        if (FindPeer(name) is not { IsUp: true, Status: { } status } peer) return SlotSet.Empty;
        return status.Complete - status.Yielded - peer.Superseded;
    }

    private ReplicaSlots GetCopies(string name, SlotSet slots) =>
        Create(count => _ownerSelector!.GetCopies(name, slots, count));

    // Creates the sets for the replica counts that groups have. The sets of lower counts are empty.
    private ReplicaSlots Create(Func<int, SlotSet> getSlots) =>
        ReplicaSlots.Create(_replicaCounts.Max, count => count < _replicaCounts.Min ? SlotSet.Empty : getSlots(count));
}
