using Pinyon.Migration;

namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>One call to a <see cref="SlotStateMachine"/>, as a value under which its result can be cached.</summary>
/// <param name="Kind">The method that is called.</param>
/// <param name="Argument">The index of the other node, or the new member list.</param>
/// <param name="Message">The status that has arrived.</param>
internal readonly record struct MachineEvent(MachineEventKind Kind, int Argument = 0, StatusMessage? Message = null)
{
    private string Peer => OneSlot.Names[Argument];

    public void Raise(SlotStateMachine machine)
    {
        switch (Kind)
        {
            case MachineEventKind.Status or MachineEventKind.StatusFromUnreachablePeer:
                string[] introduced = Message!.Introduced is { } name ? [name] : [];
                machine.OnStatus(Peer, Message.Status, isReachable: Kind is MachineEventKind.Status, introduced);
                break;
            case MachineEventKind.PeerDown or MachineEventKind.PeerAbsent:
                machine.OnPeerDown(Peer, isAbsent: Kind is MachineEventKind.PeerAbsent);
                break;
            case MachineEventKind.WritesDropped:
                machine.OnResyncNeeded(Peer);
                break;
            case MachineEventKind.ScanCompleted:
                machine.OnScanCompleted(Peer, machine.FindPeer(Peer)!.Scan!);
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
        }
    }
}
