using System.Text;
using Pinyon.Peers;
using Pinyon.Routing;

namespace Pinyon.Cluster.Slots;

/// <summary>
/// The message that the source of a slot migration sends to the target (<see cref="PeerOperation.Give"/>). It either
/// offers slots, or transfers their ownership once the target has all their entries.
/// </summary>
/// <param name="Slots">The slots that are offered or transferred.</param>
/// <param name="Sender">The name of the source node.</param>
/// <param name="Receiver">
/// The run ID of the target process that has received the entries, or 0 if the slots are only being offered.
/// </param>
/// <param name="IsLeaving">Whether the source node is leaving the cluster.</param>
internal readonly record struct SlotGive(SlotSet Slots, string Sender = "", ulong Receiver = 0, bool IsLeaving = false)
{
    /// <inheritdoc cref="SlotTake.Side"/>
    public uint Side { get; init; }

    /// <summary>
    /// The number of milliseconds since the sender removed the receiver from its member list, or 0 for a normal
    /// request. A nonzero value warns that the sender has dropped tombstones from that period in these slots of
    /// <see cref="Group"/>, so the receiver's old entries could resurrect removed keys.
    /// </summary>
    public long Away { get; init; }

    public string Group { get; init; } = PinyonNodeOptions.DefaultGroup;

    public bool IsOffer => Receiver == 0;

    public static SlotGive Of(PeerRequest request)
    {
        PeerItem item = request.Items[0];
        string sender = Encoding.UTF8.GetString(item.Key.Bytes.Span);
        return new SlotGive(SlotSet.FromBytes(item.Value.Span), sender, item.Expected, (item.Flags & 1) != 0)
        {
            Side = item.Flags >> 1,
            Away = item.TimeToLive,
            Group = request.Group,
        };
    }

    /// <summary>Encodes this migration message as a peer request.</summary>
    /// <param name="ring">The sender's ring checksum.</param>
    /// <param name="clock">
    /// The sender's clock at the first attempt. Retries repeat the value, so that the receiver can recognize them.
    /// </param>
    /// <param name="notAfter">
    /// The clock value after which the receiver must reject the request, because the sender may then resume serving the
    /// slots.
    /// </param>
    public PeerRequest ToRequest(ulong ring, ulong clock, ulong notAfter)
    {
        uint flags = (Side << 1) | (IsLeaving ? 1u : 0);
        var item = new PeerItem(new CacheKey(Sender), Slots.ToBytes(), flags, Away, Expected: Receiver);
        return new(PeerOperation.Give, Group, new PeerHeader(ring, clock, Final: false, notAfter), [item]);
    }
}
