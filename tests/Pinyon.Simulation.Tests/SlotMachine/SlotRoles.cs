using Pinyon.Migration;

namespace Pinyon.Simulation.Tests.SlotMachine;

internal static class SlotRoles
{
    /// <summary>Returns the state of the only slot of a state machine.</summary>
    public static SlotRole Of(SlotStateMachine machine)
    {
        if (!machine.Owned.IsEmpty) return SlotRole.Owner;
        if (machine.Peers.Any(peer => !peer.Sealed.IsEmpty)) return SlotRole.Sealed;
        if (!machine.Draining.IsEmpty) return SlotRole.Draining;
        return machine.Stored.Any.IsEmpty ? SlotRole.None : SlotRole.Replica;
    }
}
