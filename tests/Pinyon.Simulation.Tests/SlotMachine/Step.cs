using System.Runtime.InteropServices;

namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>One step of <see cref="ClusterModel"/>.</summary>
/// <param name="Kind">The kind of step.</param>
/// <param name="Node">The index of the node that takes the step.</param>
/// <param name="Peer">The index of the other node, or <paramref name="Node"/> if no other node is involved.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct Step(StepKind Kind, int Node, int Peer)
{
    /// <summary>Whether the step is a write or a fault, without which the cluster must be able to converge.</summary>
    public bool IsBudgeted => Kind >= StepKind.Write;

    public override string ToString() => $"{OneSlot.Names[Node]} {Kind} {(Peer == Node ? "" : OneSlot.Names[Peer])}";
}
