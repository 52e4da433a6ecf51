using System.Text;
using Pinyon.Cluster;
using Pinyon.Messages;
using Pinyon.Routing;

namespace Pinyon.Simulation.Tests;

/// <summary>Formats calls between members as text, to trace one key through a failing seed.</summary>
internal static class MessageText
{
    private static readonly string? Key = Environment.GetEnvironmentVariable("PINYON_TRACE");

    public static bool IsWanted => Key is not null;

    public static string Of(Member to, PeerRequest request, PeerReply? reply = null)
    {
        PeerHeader header = request.Header;
        var text = new StringBuilder($"(ring {(byte)header.RingChecksum:x2}) -> {to.Name} {request.Operation}");
        text.Append(header.IsFinal ? " final" : "")
            .Append(header.FallbackRank > 0 ? $" fallback rank {header.FallbackRank}" : "");
        bool isOfSlots = request.Operation is PeerOperation.ImportSlots or PeerOperation.MigrateSlots;
        foreach ((int i, PeerItem item) in request.Items.Index())
        {
            if (!isOfSlots && !request.Operation.IsBroadcast() && item.Key.ToString() != Key) continue;
            text.Append(isOfSlots ? item.ExpectedVersion == 0 ? " offer" : "" : $" {Key}")
                .Append(TextOf(item.Value.Span, item.State?.Version ?? 0, isOfSlots));
            if (reply?.Results[i] is not { } result) continue;
            text.Append($": {result.Status} {result.Owner?.Name}".TrimEnd())
                .Append(TextOf(result.Value.Span, result.Version, isOfSlots));
        }

        return text.ToString();
    }

    /// <summary>Describes the state of the key's slot at a node, and the slot's preference list.</summary>
    public static string Of(ClusterView view)
    {
        int slot = new CacheKey(Key!).Slot;
        var order = view.Members.Select((_, rank) => view.Members[view.Slots.MemberAt(slot, rank)].Name);
        return $"(ring {(byte)view.RingChecksum:x2}) sees {Key} as {view.States[slot]}: {string.Join(' ', order)}";
    }

    private static string TextOf(ReadOnlySpan<byte> value, ulong version, bool isOfSlots) => isOfSlots
        ? SlotSet.FromBytes(value).Contains(new CacheKey(Key!).Slot) ? $" with {Key}" : ""
        : $" {Encoding.ASCII.GetString(value[(value.LastIndexOf((byte)0) + 1)..]).Trim()}".TrimEnd()
            + (version == 0 ? "" : $" v{(version >> 16) % 1_000_000}.{(ushort)version}");
}
