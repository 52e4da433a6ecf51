using System.ComponentModel;

namespace Pinyon.Server.Rest.Contracts;

/// <summary>One member's entry in the member list, with the member's own report if that arrived.</summary>
internal sealed record MemberInfo
{
    [Description("The name of the member.")]
    public required string Name { get; init; }

    [Description("The address of the member's peer port.")]
    public required string Address { get; init; }

    [Description("The member's zone. Absent if none is set.")]
    public string? Zone { get; init; }

    [Description("The member's relative share of the slots.")]
    public required int Weight { get; init; }

    [Description("One of alive, slow, suspect, leaving and unreachable.")]
    public required string State { get; init; }

    [Description("The number of slots that the slot table assigns to the member, out of 16,384.")]
    public required int AssignedSlots { get; init; }

    [Description("The time that the request for the report and its reply spent in transit.")]
    public double? RoundTripMs { get; init; }

    [Description("How far the member's clock is ahead of the clock of the node that handled the request. The error "
        + "is at most half the round trip.")]
    public double? ClockOffsetMs { get; init; }

    [Description("The reason why the report is absent.")]
    public string? Error { get; init; }

    [Description("The member's description of itself.")]
    public NodeInfo? Report { get; init; }
}
