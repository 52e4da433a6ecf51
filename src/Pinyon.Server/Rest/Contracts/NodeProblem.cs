using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>A degraded state of a node that an operator should investigate.</summary>
internal sealed record NodeProblem
{
    [Description("One of foreign_node, membership, ring_mismatch, unreachable_members, missing_replicas, groups, "
        + "origin, unstored_copies, full_group, slow_member and connection_limit. Later versions can add codes.")]
    public required string Code { get; init; }

    [Description("A description of the problem.")]
    public required string Message { get; init; }
}
