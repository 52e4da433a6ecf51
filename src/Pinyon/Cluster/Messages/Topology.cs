using System.Collections.Immutable;
using Pinyon.Placement;

namespace Pinyon.Messages;

/// <summary>The routing information that a member gives its clients.</summary>
/// <param name="Clock">The sender's hybrid logical clock, by which a client recognizes the latest topology.</param>
/// <param name="RingChecksum">The checksum of <paramref name="Members"/>.</param>
/// <param name="IsLeaving">Whether the sender is leaving the cluster.</param>
/// <param name="Members">The members that own slots.</param>
/// <param name="DisplacedSlots">
/// The slots that are not served by their assigned owners, as during a migration, with their current owners.
/// </param>
internal sealed record Topology(
    ulong Clock,
    ulong RingChecksum,
    bool IsLeaving,
    ImmutableArray<Member> Members,
    ImmutableArray<(Member Owner, SlotSet Slots)> DisplacedSlots) : PeerDetail
{
    /// <summary>The members that are unreachable, or have returned and still claim another member's slots.</summary>
    public MemberSet Outdated { get; init; } = MemberSet.Empty;
}
