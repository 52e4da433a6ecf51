namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>The events of <see cref="Migration.SlotStateMachine"/>.</summary>
internal enum MachineEventKind
{
    Status,
    StatusFromUnreachablePeer,
    PeerDown,
    PeerAbsent,
    PeerExited,
    ReservationExpired,
    WritesDropped,
    ScanCompleted,
    FlushCompleted,
    FlushTimedOut,
    MembersChanged,
    Leaving,
    RoundRequested,
    Resumed,
}
