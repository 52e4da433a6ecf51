using System.Text;
using Pinyon.Routing;

namespace Pinyon.Messages;

/// <summary>
/// The message with which a node asks another member to migrate a set of hash slots to it
/// (<see cref="PeerOperation.ImportSlots"/>). The reply lists which of those slots the member currently serves.
/// </summary>
/// <param name="Slots">The slots that the sender is asking about.</param>
/// <param name="Sender">
/// The sender's name, or an empty string if the message is only a query and requests no migration.
/// </param>
/// <param name="RunId">The sender's run ID.</param>
/// <param name="IsStarting">Whether the sender has just started and has no entries yet.</param>
internal readonly record struct ImportRequest(
    SlotSet Slots, string Sender = "", ulong RunId = 0, bool IsStarting = false)
{
    /// <summary>
    /// The size of the sender's side of a past network partition: its member count, combined with a tie-breaker. The
    /// smaller side drops its old entries, because the other side may have removed them. The value is 0 unless the two
    /// nodes were separated for so long that the records of removals (tombstones) have expired.
    /// </summary>
    public uint PartitionRank { get; init; }

    /// <summary>
    /// The subset of <see cref="Slots"/> that no member was serving when the sender started. Null if the sender does
    /// not know this subset yet, or has already reported it.
    /// </summary>
    public SlotSet? OwnerlessSlots { get; init; }

    /// <summary>The sender's uptime, in milliseconds.</summary>
    public long UptimeMilliseconds { get; init; }

    public static ImportRequest FromRequest(PeerRequest request)
    {
        PeerItem item = request.Items[0];
        string sender = Encoding.UTF8.GetString(item.Key.Bytes.Span);
        ReadOnlySpan<byte> sets = item.Value.Span;
        int firstSetLength = Math.Min(sets.Length, SlotSet.ByteLength);
        return new ImportRequest(
            SlotSet.FromBytes(sets[..firstSetLength]), sender, item.ExpectedVersion, (item.Flags & 1) != 0)
        {
            PartitionRank = item.Flags >> 1,
            OwnerlessSlots = sets.Length > firstSetLength ? SlotSet.FromBytes(sets[firstSetLength..]) : null,
            UptimeMilliseconds = item.TimeToLive,
        };
    }

    public PeerRequest ToRequest(ulong ringChecksum, ulong clock)
    {
        byte[] sets = OwnerlessSlots is null ? Slots.ToBytes() : [.. Slots.ToBytes(), .. OwnerlessSlots.ToBytes()];
        var item = new PeerItem(
            KeyOf(Sender),
            sets,
            (PartitionRank << 1) | (IsStarting ? 1u : 0),
            UptimeMilliseconds,
            ExpectedVersion: RunId);
        var header = new PeerHeader(ringChecksum, clock, IsFinal: false, NotAfter: 0);
        return new(PeerOperation.ImportSlots, PinyonNodeOptions.DefaultGroup, header, [item]);
    }

    private static CacheKey KeyOf(string name) => name.Length == 0 ? default : new CacheKey(name);
}
