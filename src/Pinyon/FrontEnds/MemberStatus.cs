using Pinyon.Cluster;
using Pinyon.Primitives;

namespace Pinyon.FrontEnds;

/// <summary>One member as the node that collects reports sees it, together with the member's own report.</summary>
/// <param name="Member">The member's entry in the member list.</param>
/// <param name="State">The result of <see cref="DescribeState"/>, or <c>slow</c>.</param>
/// <param name="AssignedSlots">The number of slots that the collecting node's slot table assigns to the member.</param>
internal sealed record MemberStatus(Member Member, string State, int AssignedSlots)
{
    /// <summary>The member's report, or null if none arrived.</summary>
    public MemberReport? Report { get; init; }

    /// <summary>The reason why <see cref="Report"/> is null, or null if the report arrived.</summary>
    public string? Error { get; init; }

    /// <summary>The time that the request and the report spent in transit.</summary>
    public TimeSpan RoundTrip { get; init; }

    /// <summary>
    /// How far the member's wall clock is ahead of the collecting node's, or behind it if negative. The error of the
    /// measurement is at most half of <see cref="RoundTrip"/>.
    /// </summary>
    public TimeSpan ClockOffset { get; init; }

    /// <summary>
    /// Returns <c>leaving</c> or <c>unreachable</c> if this node's link to a member says so, and otherwise the state
    /// in the member list, such as <c>alive</c> or <c>suspect</c>.
    /// </summary>
    public static string DescribeState(Member member, ClusterView view) => view.FindLink(member.Name) switch
    {
        { IsLeaving: true } => "leaving",
        { State: LinkState.Down } => "unreachable",
        _ => SnakeCase<MemberState>.Of(member.State),
    };
}
