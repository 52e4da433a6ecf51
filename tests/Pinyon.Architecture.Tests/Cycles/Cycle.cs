using Pinyon.Architecture.Tests.Dependencies;

namespace Pinyon.Architecture.Tests.Cycles;

/// <summary>A dependency cycle: each node depends on the next, and the last node depends on the first.</summary>
/// <param name="Nodes">The namespaces, or types of parent namespaces, starting with the alphabetically first.</param>
/// <param name="Dependencies">One line for each dependency, with a source location that causes it.</param>
internal sealed record Cycle(string[] Nodes, IReadOnlyList<string> Dependencies)
{
    public string Name => string.Join(" ► ", Nodes.Append(Nodes[0]));

    public static Cycle Of(IReadOnlyList<string> way, Func<string, string, Usage> exampleOf)
    {
        int first = way.Index().MinBy(node => node.Item, StringComparer.Ordinal).Index;
        string[] nodes = [.. way.Skip(first), .. way.Take(first)];
        return new Cycle(
            nodes,
            [.. nodes.Zip(
                nodes.Skip(1).Append(nodes[0]),
                (from, to) => $"{from} ► {to}: {Describe(exampleOf(from, to))}")]);
    }

    public bool IsPartOf(Cycle other) =>
        Nodes.Length < other.Nodes.Length && Nodes.All(node => other.Nodes.Contains(node, StringComparer.Ordinal));

    public override string ToString() => $"{Name}\n    {string.Join("\n    ", Dependencies)}";

    private static string Describe(Usage usage) => usage.Location == usage.User.ToString()
        ? $"{usage.User} uses {usage.Used}"
        : $"{usage.Location}, {usage.User} uses {usage.Used}";
}
