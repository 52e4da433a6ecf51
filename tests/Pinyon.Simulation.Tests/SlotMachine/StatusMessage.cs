using Pinyon.Messages;

namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>The parts of a <see cref="SlotStatusMessage"/> that the state machine receives.</summary>
/// <param name="Status">The sender's status.</param>
/// <param name="Introduced">The name of the third node if the sender introduces it, or else null.</param>
internal sealed record StatusMessage(SlotStatus Status, string? Introduced);
