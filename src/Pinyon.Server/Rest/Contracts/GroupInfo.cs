using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The settings of a cache group, and its statistics in the whole cluster.</summary>
internal sealed record GroupInfo
{
    [Description("The name of the group.")]
    public required string Name { get; init; }

    [Description("The number of members that store each entry in addition to its owner.")]
    public required int ReplicaCount { get; init; }

    [Description("The default time to live. Absent if entries do not expire by default.")]
    public long? TtlMs { get; init; }

    [Description("The default time to idle. Absent if there is none.")]
    public long? IdleMs { get; init; }

    [Description("Whether the group loads missing keys from an origin.")]
    public required bool HasLoader { get; init; }

    [Description("The group's settings on the node that handled the request, by configuration key.")]
    public required IReadOnlyDictionary<string, string> Settings { get; init; }

    [Description("The sum of all members' statistics. Present only if the token has the admin permission.")]
    public GroupCounts? Statistics { get; init; }

    [Description("The most frequently read keys in the cluster. Present together with statistics.")]
    public IReadOnlyList<HotKeyInfo>? HotKeys { get; init; }

    [Description("The members that did not reply, so that statistics omits them.")]
    public IReadOnlyList<string>? MissingMembers { get; init; }
}
