using Pinyon.Architecture.Tests.Dependencies;

namespace Pinyon.Architecture.Tests.Cycles;

/// <summary>Finds dependency cycles between namespaces.</summary>
/// <remarks>
/// A namespace is one node of the graph, unless it has child namespaces: then each of its types is a node. A root
/// namespace contains both entry points and shared types. Entry points use the child folders, and the child folders use
/// the shared types, which is not a cycle. A child folder that uses an entry point is a cycle.
/// </remarks>
internal sealed class CycleFinder
{
    /// <summary>Folders whose types are separate nodes too, because they have a caller's and an owner's side.</summary>
    private static readonly string[] LayeredFolders = ["Resp.Keyspaces", "Resp.Transactions"];

    private readonly Dictionary<string, Dictionary<string, Usage>> _dependencies = new(StringComparer.Ordinal);
    private readonly HashSet<string> _parents;

    private CycleFinder(IReadOnlyCollection<Usage> usages)
    {
        _parents = [.. usages.SelectMany(usage => ParentsOf(usage.From).Concat(ParentsOf(usage.Namespace)))];
        _parents.UnionWith(LayeredFolders.Select(folder => $"Pinyon.{folder}"));
        foreach (Usage usage in usages)
        {
            string from = NodeOf(usage.User);
            string to = NodeOf(usage.Used);
            if (!_dependencies.TryGetValue(from, out Dictionary<string, Usage>? targets))
                _dependencies[from] = targets = new Dictionary<string, Usage>(StringComparer.Ordinal);
            if (from != to)
                targets.TryAdd(to, usage);
        }
    }

    /// <summary>Returns the shortest cycle through each dependency, except cycles that contain a smaller one.</summary>
    public static IReadOnlyList<Cycle> Find(IReadOnlyCollection<Usage> usages)
    {
        IReadOnlyList<Cycle> cycles = new CycleFinder(usages).Find();
        return [.. cycles.Where(cycle => !cycles.Any(smaller => smaller.IsPartOf(cycle)))];
    }

    private IReadOnlyList<Cycle> Find() =>
    [
        .. from dependency in _dependencies
           from target in dependency.Value
           where target.Value.From != target.Value.Namespace
           let way = FindShortestPath(target.Key, dependency.Key)
           where way is not null
           let cycle = Cycle.Of(way, Example)
           group cycle by cycle.Name into same
           orderby same.Key
           select same.First(),
    ];

    /// <summary>
    /// Returns the shortest path from <paramref name="from"/> to <paramref name="to"/>, by breadth-first search.
    /// </summary>
    private List<string>? FindShortestPath(string from, string to)
    {
        Dictionary<string, string?> reachedFrom = new(StringComparer.Ordinal) { [from] = null };
        Queue<string> next = new([from]);
        while (next.TryDequeue(out string? node) && node != to)
        {
            foreach (string target in TargetsOf(node))
            {
                if (reachedFrom.TryAdd(target, node))
                    next.Enqueue(target);
            }
        }

        if (!reachedFrom.ContainsKey(to))
            return null;
        List<string> way = [];
        for (string? node = to; node is not null; node = reachedFrom[node])
            way.Insert(0, node);
        return way;
    }

    private IEnumerable<string> TargetsOf(string node) =>
        _dependencies.TryGetValue(node, out Dictionary<string, Usage>? targets)
            ? targets.Keys.Order(StringComparer.Ordinal)
            : [];

    private Usage Example(string from, string to) => _dependencies[from][to];

    private string NodeOf(TypeName type) => _parents.Contains(type.Namespace) ? type.ToString() : type.Namespace;

    private static IEnumerable<string> ParentsOf(string name)
    {
        for (int dot = name.LastIndexOf('.'); dot > 0; dot = name.LastIndexOf('.'))
            yield return name = name[..dot];
    }
}
