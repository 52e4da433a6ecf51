using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The state of one cache group on one node.</summary>
internal sealed record NodeGroupInfo
{
    [Description("The name of the group.")]
    public required string Name { get; init; }

    [Description("False if the node stores the group only because other members declare it.")]
    public required bool Declared { get; init; }

    [Description("The group's statistics on the node.")]
    public required GroupCounts Statistics { get; init; }

    [Description("The used fraction of the node's limit on entries that may not be evicted. Absent if there are none.")]
    public double? UnevictableUsage { get; init; }

    [Description("The keys that the node serves most often, from its store or its near cache.")]
    public required IReadOnlyList<HotKeyInfo> HotKeys { get; init; }

    [Description("The group's settings on the node, by configuration key. Present only in a diagnosis.")]
    public IReadOnlyDictionary<string, string>? Settings { get; init; }
}
