using System.Text;
using Pinyon.Routing;

namespace Pinyon.Messages;

/// <summary>
/// The message that the source of a slot migration sends to the target (<see cref="PeerOperation.MigrateSlots"/>). It
/// either offers slots, or transfers their ownership once the target has all their entries.
/// </summary>
/// <param name="Slots">The slots that are offered or transferred.</param>
/// <param name="Sender">The name of the source node.</param>
/// <param name="TargetRunId">
/// The run ID of the target process that has received the entries, or 0 if the slots are only being offered.
/// </param>
/// <param name="IsLeaving">Whether the source node is leaving the cluster.</param>
internal readonly record struct MigrationRequest(
    SlotSet Slots, string Sender = "", ulong TargetRunId = 0, bool IsLeaving = false)
{
    /// <inheritdoc cref="ImportRequest.PartitionRank"/>
    public uint PartitionRank { get; init; }

    /// <summary>
    /// The number of milliseconds since the sender removed the receiver from its member list, or 0 for a normal
    /// migration. A nonzero value makes this message a warning about the given slots of <see cref="Group"/>: the sender
    /// no longer remembers which keys were removed during that time. The receiver's entries from before that time could
    /// therefore bring removed keys back.
    /// </summary>
    public long OutageMilliseconds { get; init; }

    public string Group { get; init; } = PinyonNodeOptions.DefaultGroup;

    public bool IsOffer => TargetRunId == 0;

    public static MigrationRequest FromRequest(PeerRequest request)
    {
        PeerItem item = request.Items[0];
        string sender = Encoding.UTF8.GetString(item.Key.Bytes.Span);
        return new MigrationRequest(
            SlotSet.FromBytes(item.Value.Span), sender, item.ExpectedVersion, (item.Flags & 1) != 0)
        {
            PartitionRank = item.Flags >> 1,
            OutageMilliseconds = item.TimeToLive,
            Group = request.Group,
        };
    }

    /// <summary>Encodes this migration message as a peer request.</summary>
    /// <param name="ringChecksum">The sender's ring checksum.</param>
    /// <param name="clock">
    /// The sender's clock at the first attempt. Retries repeat the value, so that the receiver can recognize them.
    /// </param>
    /// <param name="notAfter">
    /// The clock value after which the receiver must reject the request, because the sender may then resume serving the
    /// slots.
    /// </param>
    public PeerRequest ToRequest(ulong ringChecksum, ulong clock, ulong notAfter)
    {
        uint flags = (PartitionRank << 1) | (IsLeaving ? 1u : 0);
        var item = new PeerItem(
            new CacheKey(Sender), Slots.ToBytes(), flags, OutageMilliseconds, ExpectedVersion: TargetRunId);
        return new(
            PeerOperation.MigrateSlots, Group, new PeerHeader(ringChecksum, clock, IsFinal: false, notAfter), [item]);
    }
}
