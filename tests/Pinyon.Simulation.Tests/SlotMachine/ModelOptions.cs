using Pinyon.Migration;

namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>The bounds of one exhaustive check.</summary>
/// <param name="Replicas">The replica count, 0 or 1.</param>
/// <param name="Faults">
/// The names of the faults (see <see cref="StepKind"/>), separated by spaces. Each can happen once, to any node, at any
/// time and in any order.
/// </param>
internal sealed record ModelOptions(int Replicas, string Faults)
{
    private readonly Dictionary<(int Node, int RunId, int Members), MachineState> _started = [];

    public StepKind[] Budget { get; } = [StepKind.Write, .. Faults.Split(' ').Select(Enum.Parse<StepKind>)];

    /// <summary>
    /// Whether a node can be killed while the slot's placement changes. The heir takes over at once, from statuses and
    /// a member list that may be outdated, so it can serve beside another heir, or before it has the latest writes.
    /// </summary>
    public bool MayKillDuringChange =>
        Budget.Contains(StepKind.Kill) && Budget.Intersect([StepKind.Join, StepKind.Leave, StepKind.Remove]).Any();

    /// <summary>Whether the only failure is one node's absence, whose return must cause no stale read.</summary>
    public bool IsSingleAbsence { get; init; }

    /// <summary>
    /// The minimum of members if the write is an update, which clients send to any node. Null for a plain write, and
    /// for nodes that never refuse an update.
    /// </summary>
    public int? MinMembersOfUpdate { get; init; }

    /// <summary>Plants a bug by changing each status, given the receiver's state for the sender.</summary>
    public Func<StatusMessage, PeerState?, StatusMessage>? Distort { get; init; }

    /// <summary>Returns the first state of a process. It is shared, so that its transitions are cached.</summary>
    public MachineState Start(int node, int runId, int members)
    {
        if (_started.TryGetValue((node, runId, members), out MachineState? known)) return known;
        return _started[(node, runId, members)] = MachineState.Start(node, runId, members, this);
    }
}
