namespace Pinyon.Simulation.Tests.SlotMachine;

/// <summary>
/// Visits every reachable state of <see cref="ClusterModel"/> breadth first, so that a violation is reported with the
/// shortest sequence of steps that leads to it.
/// </summary>
/// <param name="options">The bounds of the check.</param>
internal sealed class ModelChecker(ModelOptions options)
{
    private const int NoParent = -1;

    private readonly ClusterModel[] _founded = [.. ClusterModel.Found(options)];
    private readonly Dictionary<Fingerprint, int> _indexes = [];
    private readonly Queue<ClusterModel> _unvisited = [];
    private readonly List<(int Parent, Step Step)> _origins = [];

    // The steps that need no budget, as a linked list for each state that they lead to.
    private readonly List<int> _lastEdges = [];
    private readonly List<(int Source, int PreviousEdge)> _edges = [];

    /// <summary>The number of different states that have been found.</summary>
    public int StateCount => _origins.Count;

    /// <summary>Returns the first violation and the steps that lead to it, or null if there is none.</summary>
    public string? Run()
    {
        // 1. Check the invariants in every state, and collect the final states, in which no driver has work.
        Step[] steps = [.. GetAllSteps().Where(step => !step.IsBudgeted || options.Budget.Contains(step.Kind))];
        var finalStates = new Stack<int>();
        foreach (ClusterModel state in _founded) Add(state, NoParent, default);
        for (int index = 0; _unvisited.TryDequeue(out ClusterModel? state); index++)
        {
            if (state.FindViolation() is { } violation) return Describe(violation, index);
            if (AddSuccessors(state, index, steps)) continue;
            if (state.FindUnfinishedWork() is { } work) return Describe(work, index);
            finalStates.Push(index);
        }

        // 2. Check that every state leads to a final state without further faults.
        int stuck = Array.IndexOf(FindStatesThatReach(finalStates), false);
        return stuck < 0 ? null : Describe("The cluster never converges.", stuck);
    }

    private static IEnumerable<Step> GetAllSteps() =>
        from kind in Enum.GetValues<StepKind>()
        from node in Enumerable.Range(0, OneSlot.NodeCount)
        from peer in Enumerable.Range(0, OneSlot.NodeCount)
        select new Step(kind, node, peer);

    // Returns whether a step that needs no budget changes the state.
    private bool AddSuccessors(ClusterModel state, int index, Step[] steps)
    {
        bool hasWork = false;
        foreach (Step step in steps)
        {
            if (!state.CanTake(step)) continue;
            int next = Add(state.Take(step), index, step);
            if (step.IsBudgeted || next == index) continue;
            hasWork = true;
            _edges.Add((index, _lastEdges[next]));
            _lastEdges[next] = _edges.Count - 1;
        }

        return hasWork;
    }

    private int Add(ClusterModel state, int parent, Step step)
    {
        Fingerprint fingerprint = state.GetFingerprint();
        if (_indexes.TryGetValue(fingerprint, out int known)) return known;
        _indexes.Add(fingerprint, StateCount);
        _origins.Add((parent, step));
        _lastEdges.Add(-1);
        _unvisited.Enqueue(state);
        return StateCount - 1;
    }

    private bool[] FindStatesThatReach(Stack<int> targets)
    {
        var reaches = new bool[StateCount];
        while (targets.TryPop(out int target))
        {
            if (reaches[target]) continue;
            reaches[target] = true;
            for (int edge = _lastEdges[target]; edge >= 0; edge = _edges[edge].PreviousEdge)
            {
                targets.Push(_edges[edge].Source);
            }
        }

        return reaches;
    }

    private string Describe(string violation, int index)
    {
        var steps = new Stack<Step>();
        for (; _origins[index].Parent != NoParent; index = _origins[index].Parent) steps.Push(_origins[index].Step);

        ClusterModel state = _founded[index];
        List<string> lines = [$"{violation} (* marks the nodes that have the write.)", $"{"",-26}{state}"];
        foreach (Step step in steps)
        {
            state = state.Take(step);
            lines.Add($"{step,-26}{state}");
        }

        return string.Join('\n', lines);
    }
}
