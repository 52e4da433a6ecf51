namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>The states in the diagram of <see cref="Migration.SlotStateMachine"/>.</summary>
public enum SlotRole
{
    None,
    Replica,
    Owner,
    Sealed,
    Draining,
}
