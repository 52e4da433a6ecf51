namespace Pinyon.Cluster.Tests.Soak;

/// <summary>The operations of a soak test, as a pure function of a seed.</summary>
/// <remarks>
/// Every week has the same kinds of operations, in a random order and with random nodes. A shorter plan is a prefix of
/// a longer plan with the same seed. The plan does only what the guarantees permit: it makes one change at a time,
/// kills nodes only while every entry has a replica, and never gives a starting node a seed in another cluster.
/// </remarks>
internal sealed class SoakPlan
{
    public const int OperationsPerDay = 3;

    private const int UsualNodeCount = 4;

    private static readonly string[] Zones = ["a", "b", "c"];

    private readonly Random _random;
    private readonly List<PlannedNode> _running = [];
    private readonly Stack<int> _freedAddresses = [];
    private readonly List<SoakAction> _actions = [];
    private Release _release = new();
    private int _addressCount;
    private int _nameCount;
    private int _neighborCount;

    public SoakPlan(int seed, int days)
    {
        _random = new Random(seed);
        for (int i = 0; i < UsualNodeCount; i++) _running.Add(CreateNode(EmptiestZone()));
        FirstStart = new SoakAction(SoakActionKind.Start, [.. _running]);
        Operations = [.. PlanWeeks().Take(days * OperationsPerDay)];
    }

    /// <summary>Starts the main cluster.</summary>
    public SoakAction FirstStart { get; }

    public IReadOnlyList<SoakOperation> Operations { get; }

    private PlannedNode[] MainNodes => [.. _running.Where(node => node.Cluster == PlannedCluster.Main)];

    private IEnumerable<SoakOperation> PlanWeeks()
    {
        while (true)
        {
            Func<string>[] week =
            [
                ToggleSessions, ToggleSessions, TogglePages, TogglePages, ChangeReplicaCount,
                RollBackGroups, RollBackReplicaCount, RestartNodes, ReplaceNodes,
                Scale, Scale, Scale, Scale, KillNode, KillNode, KillZone,
                AddNeighborWithOtherName, AddNeighborWithOtherName,
                AddNeighborWithSameName, AddNeighborWithSameName, AddNeighborWithSameName,
            ];
            _random.Shuffle(week);
            foreach (Func<string> planOperation in week)
            {
                _actions.Clear();
                string description = planOperation();
                yield return new SoakOperation(description, [.. _actions]);
            }
        }
    }

    private string ToggleSessions()
    {
        Deploy(_release with { HasSessions = !_release.HasSessions });
        return _release.HasSessions ? "add the group sessions" : "remove the group sessions";
    }

    private string TogglePages()
    {
        Deploy(_release with { HasPages = !_release.HasPages });
        return _release.HasPages ? "add the group pages" : "remove the group pages";
    }

    private string ChangeReplicaCount()
    {
        Deploy(_release with { ReplicaCount = _release.ReplicaCount == 1 ? 2 : 1 });
        return $"change the replica count to {_release.ReplicaCount}";
    }

    private string RollBackGroups()
    {
        DeployAndRollBack(_release with { HasSessions = !_release.HasSessions, HasPages = !_release.HasPages });
        return "change the groups and roll back";
    }

    private string RollBackReplicaCount()
    {
        DeployAndRollBack(_release with { ReplicaCount = 0 });
        return "turn replicas off and roll back";
    }

    private string RestartNodes()
    {
        Deploy(_release);
        return "restart every node";
    }

    /// <summary>Plans a rollout in which each new node starts before an old node stops, as in Kubernetes.</summary>
    private string ReplaceNodes()
    {
        foreach (PlannedNode node in ShuffleMainNodes())
        {
            Start(CreateNode(node.Zone));
            Stop(node);
            _freedAddresses.Push(node.Address);
        }

        return "replace every node, with new names at reused addresses";
    }

    private string Scale()
    {
        int count = MainNodes.Length;
        bool scalesOut = count == UsualNodeCount ? FlipCoin() : count < UsualNodeCount;
        if (scalesOut)
        {
            Start(CreateNode(EmptiestZone()));
            return $"scale out to {count + 1} nodes";
        }

        PlannedNode node = NodesOfLargestZone()[0];
        Stop(node);
        _freedAddresses.Push(node.Address);
        return $"scale in to {count - 1} nodes";
    }

    private string KillNode()
    {
        PlannedNode node = ShuffleMainNodes()[0];
        Kill(node);
        if (FlipCoin()) AwaitRemoval(node);
        Start(node);
        return $"kill and restart {node.Name}";
    }

    private string KillZone()
    {
        PlannedNode[] nodes = NodesOfLargestZone();
        Kill(nodes);
        AwaitRemoval(nodes);
        foreach (PlannedNode node in nodes) Start(node);
        return $"kill and restart zone {nodes[0].Zone}";
    }

    private string AddNeighborWithOtherName() => AddNeighbor("billing");

    private string AddNeighborWithSameName() => AddNeighbor(PlannedCluster.Main.Name);

    /// <summary>
    /// Plans a second cluster whose two nodes have names of the main cluster's nodes. One of them takes over the
    /// address of its namesake, which moves elsewhere. The second cluster runs until the next one replaces it.
    /// </summary>
    private string AddNeighbor(string clusterName)
    {
        RemoveNeighbor();
        var cluster = new PlannedCluster($"neighbor{++_neighborCount}", clusterName);
        PlannedNode[] nodes = ShuffleMainNodes();
        PlannedNode displaced = nodes[0];
        Start(nodes[1] with { Cluster = cluster, Address = _addressCount++ });

        bool isKilled = FlipCoin();
        if (isKilled) Kill(displaced);
        else Stop(displaced);

        Start(displaced with { Cluster = cluster });
        if (isKilled && FlipCoin()) AwaitRemoval(displaced);
        Start(displaced with { Address = TakeAddress() });

        string relation = clusterName == PlannedCluster.Main.Name ? "the same" : "another";
        string fate = isKilled ? "killed" : "stopped";
        return $"a cluster with {relation} name takes the address of the {fate} {displaced.Name}";
    }

    /// <summary>Stops the second cluster, after the main cluster has taken over one of its addresses.</summary>
    private void RemoveNeighbor()
    {
        if (_running.Except(MainNodes).ToArray() is not [var seed, var displaced]) return;

        PlannedNode mover = Array.Find(MainNodes, node => node.Name == displaced.Name) ?? ShuffleMainNodes()[0];
        Stop(mover);
        _freedAddresses.Push(mover.Address);
        Kill(displaced);
        Start(mover with { Address = displaced.Address });
        Stop(seed);
    }

    private void Deploy(Release release)
    {
        _release = release;
        foreach (PlannedNode node in ShuffleMainNodes()) Restart(node, release);
    }

    private void DeployAndRollBack(Release release)
    {
        PlannedNode[] changed = ShuffleMainNodes()[.._random.Next(1, MainNodes.Length + 1)];
        foreach (PlannedNode node in changed) Restart(node, release);
        foreach (PlannedNode node in changed) Restart(node with { Release = release }, _release);
    }

    private void Restart(PlannedNode node, Release release)
    {
        Stop(node);
        Start(node with { Release = release });
    }

    private void Start(PlannedNode node)
    {
        _running.Add(node);
        _actions.Add(new SoakAction(SoakActionKind.Start, [node]));
    }

    private void Stop(PlannedNode node)
    {
        _running.Remove(node);
        _actions.Add(new SoakAction(SoakActionKind.Stop, [node]));
    }

    private void Kill(params PlannedNode[] nodes)
    {
        _running.RemoveAll(node => nodes.Contains(node));
        _actions.Add(new SoakAction(SoakActionKind.Kill, nodes));
    }

    private void AwaitRemoval(params PlannedNode[] nodes) =>
        _actions.Add(new SoakAction(SoakActionKind.AwaitRemoval, nodes));

    private PlannedNode CreateNode(string zone) =>
        new(PlannedCluster.Main, $"n{++_nameCount}", TakeAddress(), zone, _release);

    private int TakeAddress() => _freedAddresses.TryPop(out int address) ? address : _addressCount++;

    private string EmptiestZone() => Zones.OrderBy(zone => MainNodes.Count(node => node.Zone == zone)).First();

    private PlannedNode[] NodesOfLargestZone() =>
        [.. ShuffleMainNodes().GroupBy(node => node.Zone).OrderByDescending(zone => zone.Count()).First()];

    private PlannedNode[] ShuffleMainNodes()
    {
        PlannedNode[] nodes = MainNodes;
        _random.Shuffle(nodes);
        return nodes;
    }

    private bool FlipCoin() => _random.Next(2) == 0;
}
