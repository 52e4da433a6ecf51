using System.Text;
using Pinyon.Messages;
using Pinyon.TestKit.Histories;

namespace Pinyon.Simulation.Tests;

/// <summary>Formats calls between members as text, to trace one key through a failing seed.</summary>
internal static class MessageText
{
    /// <summary>The key to trace, or null for no trace.</summary>
    public static string? Key { get; set; }

    public static bool IsWanted => Key is not null;

    /// <summary>Describes a call, with its items that have the traced key or no key.</summary>
    public static string Of(Member to, PeerRequest request, PeerReply? reply = null)
    {
        PeerHeader header = request.Header;
        var text = new StringBuilder($"(ring {(byte)header.RingChecksum:x2}) -> {to.Name} {request.Operation}");
        text.Append(header.IsFinal ? " final" : "")
            .Append(header.FallbackRank > 0 ? $" fallback rank {header.FallbackRank}" : "");
        foreach ((int i, PeerItem item) in request.Items.Index())
        {
            bool hasKey = item.Key.ToString() == Key;
            if (!hasKey && !item.Key.Bytes.IsEmpty) continue;
            if (hasKey) text.Append(' ').Append(Key).Append(TextOf(item.Value.Span, item.State?.Version ?? 0));
            text.Append($" {item.Detail}".TrimEnd());
            if (reply?.Results[i] is not { } result) continue;
            text.Append($": {result.Status} {result.Owner?.Name}".TrimEnd())
                .Append(hasKey ? TextOf(result.Value.Span, result.Version) : "")
                .Append($" {result.Detail}".TrimEnd());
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

    private static string TextOf(ReadOnlySpan<byte> value, ulong version) =>
        $" {Encoding.ASCII.GetString(value[(value.LastIndexOf((byte)0) + 1)..]).Trim()}".TrimEnd()
        + (version == 0 ? "" : $" v{(version >> 16) % 1_000_000}.{(ushort)version}");
}
