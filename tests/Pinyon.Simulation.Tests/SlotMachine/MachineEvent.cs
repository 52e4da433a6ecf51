using Pinyon.Migration;

namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>One call to a <see cref="SlotStateMachine"/>, as a value under which its result can be cached.</summary>
/// <param name="Kind">The method that is called.</param>
/// <param name="Argument">The index of the other node, or the new member list.</param>
/// <param name="Message">The status that has arrived.</param>
internal readonly record struct MachineEvent(MachineEventKind Kind, int Argument = 0, StatusMessage? Message = null)
{
    private string Peer => OneSlot.Names[Argument];

    /// <summary>The status of the third node, which is recorded before the same step, or null.</summary>
    public (int Sender, StatusMessage Message)? OtherStatus { get; init; }

    /// <summary>The nodes whose completed scans are recorded before the same step, as a bit mask.</summary>
    public int CompletedScans { get; init; }

    public void Raise(SlotStateMachine machine)
    {
        Record(machine);
        if (OtherStatus is var (third, other)) new MachineEvent(MachineEventKind.Status, third, other).Record(machine);
        for (int peer = 0; peer < OneSlot.NodeCount; peer++)
        {
            bool isCompleted = OneSlot.Contains(CompletedScans, peer);
            if (isCompleted) new MachineEvent(MachineEventKind.ScanCompleted, peer).Record(machine);
        }

        machine.ApplyRecordedEvents();
    }

    private void Record(SlotStateMachine machine)
    {
        switch (Kind)
        {
            case MachineEventKind.Status or MachineEventKind.StatusFromUnreachablePeer:
                string[] introduced = Message!.Introduced is { } name ? [name] : [];
                machine.RecordStatus(Peer, Message.Status, isReachable: Kind is MachineEventKind.Status, introduced);
                break;
            case MachineEventKind.PeerDown or MachineEventKind.PeerAbsent:
                machine.OnPeerDown(Peer, isAbsent: Kind is MachineEventKind.PeerAbsent);
                break;
            case MachineEventKind.PeerExited:
                machine.OnPeerDown(Peer, isAbsent: true, hasEnded: true);
                break;
            case MachineEventKind.ReservationExpired:
                machine.RecordReservationExpiry(Peer);
                machine.ApplyRecordedEvents();
                break;
            case MachineEventKind.WritesDropped:
                machine.OnResyncNeeded(Peer);
                break;
            case MachineEventKind.ScanCompleted:
                machine.RecordCompletedScan(Peer, machine.FindPeer(Peer)!.Scan!);
                break;
            case MachineEventKind.FlushCompleted:
                machine.OnFlushCompleted(Peer, machine.FindPeer(Peer)!.Flush!);
                break;
            case MachineEventKind.FlushTimedOut:
                machine.OnFlushTimedOut(Peer, machine.FindPeer(Peer)!.Flush!);
                break;
            case MachineEventKind.MembersChanged:
                machine.OnMembersChanged(OneSlot.GetTable(Argument));
                break;
            case MachineEventKind.Leaving:
                machine.OnLeaving();
                break;
            case MachineEventKind.RoundRequested:
                machine.OnRoundRequested();
                break;
            case MachineEventKind.Resumed:
                machine.OnResumed();
                break;
        }
    }
}
