using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>The members of the cluster, as the node that handled the request sees them.</summary>
internal sealed record ClusterInfo
{
    [Description("The name of the node that handled the request.")]
    public required string Self { get; init; }

    [Description("The members, sorted by name.")]
    public required IReadOnlyList<MemberInfo> Members { get; init; }
}
