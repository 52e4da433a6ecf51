using System.Text;
using Pinyon.Peers;
using Pinyon.Routing;

namespace Pinyon.Cluster.Slots;

/// <summary>What a member says with <see cref="PeerOperation.Give"/>: it offers slots to the receiver, or gives them
/// when all that is in them is there (R7).</summary>
/// <param name="Slots">The slots.</param>
/// <param name="Sender">Its name.</param>
/// <param name="Receiver">The instance of the receiver that has all of them; 0: they are only offered.</param>
/// <param name="IsLeaving">Whether the sender is leaving.</param>
internal readonly record struct SlotGive(SlotSet Slots, string Sender = "", ulong Receiver = 0, bool IsLeaving = false)
{
    /// <inheritdoc cref="SlotTake.Side"/>
    public uint Side { get; init; }

    /// <summary>Not 0: the receiver went off the sender's list this many milliseconds ago, and the sender has forgotten
    /// removals that it made since in these slots of <see cref="Group"/>.</summary>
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

    /// <param name="ring">Of the sender.</param>
    /// <param name="clock">Of the sender, at the first attempt.</param>
    /// <param name="notAfter">When the sender takes them back.</param>
    public PeerRequest ToRequest(ulong ring, ulong clock, ulong notAfter)
    {
        uint flags = (Side << 1) | (IsLeaving ? 1u : 0);
        var item = new PeerItem(new CacheKey(Sender), Slots.ToBytes(), flags, Away, Expected: Receiver);
        return new(PeerOperation.Give, Group, new PeerHeader(ring, clock, Final: false, notAfter), [item]);
    }
}
