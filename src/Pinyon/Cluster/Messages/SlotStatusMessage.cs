using Pinyon.Placement;

namespace Pinyon.Messages;

/// <summary>The request and the reply of <see cref="PeerOperation.ExchangeSlotStatus"/>.</summary>
/// <param name="Status">The sender's status.</param>
/// <param name="Sequence">A number that is higher in each later status of the same process.</param>
/// <param name="Sender">The sender, so that a receiver whose member list lacks the sender can reach it.</param>
/// <param name="OutageStart">
/// The clock value from which the sender may have missed the receiver's removals, or 0 if there was no recent outage.
/// </param>
internal sealed record SlotStatusMessage(SlotStatus Status, ulong Sequence, Member Sender, ulong OutageStart)
    : PeerDetail
{
    /// <summary>The maximum number of <see cref="Introductions"/> in one message.</summary>
    public const int MaxIntroductions = 64;

    /// <summary>Other members that own slots, and that may be missing from the receiver's member list.</summary>
    public Member[] Introductions { get; init; } = [];

    /// <summary>
    /// Whether the receiver's process has replaced one that crashed, which only other members can know. It is set only
    /// in a reply, and never for a node of protocol 4.
    /// </summary>
    public bool HasReceiverCrashed { get; init; }

    /// <summary>
    /// Returns a status that a member decodes and then ignores, because it names that member as its sender. Its lists
    /// are not empty, so that their encoding is tested too.
    /// </summary>
    public static SlotStatusMessage CreateTest(Member receiver)
    {
        var status = new SlotStatus(RunId: 1)
        {
            Wanted = SlotSet.All,
            Owned = SlotSet.All - SlotSet.Of([1, 1_000]),
            Unreachable = new MemberSet([receiver.Name]),
        };
        return new SlotStatusMessage(status, Sequence: 1, receiver, OutageStart: 0) { Introductions = [receiver] };
    }
}
