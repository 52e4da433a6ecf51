using System.Text;
using Pinyon.Peers;
using Pinyon.Routing;

namespace Pinyon.Cluster.Slots;

/// <summary>What a member says with <see cref="PeerOperation.Take"/>: it asks which of some slots the receiver has, and
/// wants them (R7).</summary>
/// <param name="Slots">The slots.</param>
/// <param name="Sender">Its name; empty: it only asks, and wants none.</param>
/// <param name="Instance">Which instance of the sender it is.</param>
/// <param name="IsStarting">Whether it is starting, and has nothing yet.</param>
internal readonly record struct SlotTake(
    SlotSet Slots, string Sender = "", ulong Instance = 0, bool IsStarting = false)
{
    /// <summary>Not 0: the receiver was off the sender's list for longer than a tombstone lives.</summary>
    public uint Side { get; init; }

    /// <summary>Those of the slots that no member held when the sender started; null if it does not know yet, or has
    /// said so already.</summary>
    public SlotSet? Unheld { get; init; }

    /// <summary>Milliseconds since the sender started.</summary>
    public long Age { get; init; }

    public static SlotTake Of(PeerRequest request)
    {
        PeerItem item = request.Items[0];
        string sender = Encoding.UTF8.GetString(item.Key.Bytes.Span);
        ReadOnlySpan<byte> sets = item.Value.Span;
        int first = Math.Min(sets.Length, SlotSet.Bytes);
        return new SlotTake(SlotSet.FromBytes(sets[..first]), sender, item.Expected, (item.Flags & 1) != 0)
        {
            Side = item.Flags >> 1,
            Unheld = sets.Length > first ? SlotSet.FromBytes(sets[first..]) : null,
            Age = item.TimeToLive,
        };
    }

    public PeerRequest ToRequest(ulong ring, ulong clock)
    {
        byte[] sets = Unheld is null ? Slots.ToBytes() : [.. Slots.ToBytes(), .. Unheld.ToBytes()];
        var item = new PeerItem(KeyOf(Sender), sets, (Side << 1) | (IsStarting ? 1u : 0), Age, Expected: Instance);
        var header = new PeerHeader(ring, clock, Final: false, NotAfter: 0);
        return new(PeerOperation.Take, PinyonNodeOptions.DefaultGroup, header, [item]);
    }

    private static CacheKey KeyOf(string name) => name.Length == 0 ? default : new CacheKey(name);
}
