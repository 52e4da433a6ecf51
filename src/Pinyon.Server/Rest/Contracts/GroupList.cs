using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The cache groups that a client's token may use.</summary>
internal sealed record GroupList
{
    [Description("The groups, sorted by name.")]
    public required IReadOnlyList<GroupInfo> Groups { get; init; }

    [Description("The number of members that the node has seen fail in the last ten minutes, and that have not "
        + "returned. A group with fewer replicas can have lost entries. Absent if there are none.")]
    public int? LostMemberCount { get; init; }
}
