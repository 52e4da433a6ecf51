using System.Text;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.TestKit.Histories;
using Pinyon.Values;

namespace Pinyon.Simulation.Tests;

/// <summary>Formats calls between members as text, to trace one key through a failing seed.</summary>
internal static class MessageText
{
    /// <summary>The key to trace, or null for no trace.</summary>
    public static string? Key { get; set; }

    /// <summary>The slot mapping of the traced key's group.</summary>
    public static SlotMapping Mapping { get; set; }

    public static bool IsWanted => Key is not null;

    /// <summary>Describes a call, with its items that have the traced key or no key.</summary>
    public static string Of(Member to, PeerRequest request, PeerReply? reply = null)
    {
        PeerHeader header = request.Header;
        var text = new StringBuilder($"(ring {(byte)header.RingChecksum:x2}) -> {to.Name} {request.Operation}");
        text.Append(header.IsRedirected ? " redirected" : "")
            .Append(header.FallbackRank > 0 ? $" fallback rank {header.FallbackRank}" : "");
        foreach ((int i, PeerItem item) in request.Items.Index())
        {
            bool hasKey = item.Key.ToString() == Key;
            if (!hasKey && !item.Key.Bytes.IsEmpty) continue;
            if (hasKey) text.Append(' ').Append(Key).Append(TextOf(item.Value.Span, item.State?.Version ?? 0));
            text.Append($" {TextOf(item.Detail)}".TrimEnd());
            if (reply?.Results[i] is not { } result) continue;
            text.Append($": {result.Status} {result.Owner?.Name}".TrimEnd())
                .Append(hasKey ? TextOf(result.Value.Span, result.Version) : "")
                .Append($" {TextOf(result.Detail)}".TrimEnd());
        }

        return text.ToString();
    }

    /// <summary>Prints the operations of a key if it is the traced one.</summary>
    public static void PrintHistory(string key, IReadOnlyList<Operation> operations)
    {
        foreach (Operation operation in operations.Where(_ => key == Key).OrderBy(each => each.Start.Order))
        {
            string excuse = operation.Kind is OperationKind.Change ? $" {operation.Excuse}" : "";
            Console.WriteLine($"history: {TimeDiagram.Draw([operation]).TrimEnd()}{excuse}");
        }
    }

    // Of a slot status, shows the names of the sets that contain the traced key's slot.
    private static string? TextOf(object? detail)
    {
        if (detail is not SlotStatusMessage { Status: var status }) return detail?.ToString();
        (string Name, SlotSet Slots)[] sets =
        [
            ("wanted", status.Wanted),
            ("owned", status.Owned),
            ("draining", status.Draining),
            ("complete", status.Complete),
            ("yielded", status.Yielded),
            ("superseded", status.Superseded),
            ("covered", status.Covered),
            ("replicated", status.Replicated.Any),
            ("synced", status.Synced),
            ("transfer", status.Transfer?.Slots ?? SlotSet.Empty),
        ];
        int slot = new CacheKey(Key!).WithSlot(Mapping).Slot;
        IEnumerable<string> names = sets.Where(set => set.Slots.Contains(slot)).Select(set => set.Name);
        string lost = string.Join(' ', status.Unreachable.Names);
        return $"[{string.Join(' ', names)}; side {status.SideSize}; lost {lost}]";
    }

    private static string TextOf(ReadOnlySpan<byte> value, ulong version) =>
        $" {Encoding.ASCII.GetString(value[(value.LastIndexOf((byte)0) + 1)..]).Trim()}".TrimEnd()
        + (version == 0 ? "" : $" v{(version >> 16) % 1_000_000}.{(ushort)version}");
}
