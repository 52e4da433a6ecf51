using System.Buffers.Binary;

namespace Pinyon.Messages;

/// <summary>Says in which namespace of publish/subscribe an item's key is a channel name or a glob.</summary>
internal sealed record ChannelScope(SubscriptionKind Kind) : PeerDetail;

/// <summary>The number of subscriptions that a channel has, or that have received a message, at one member.</summary>
internal sealed record SubscriberCount(int Count) : PeerDetail
{
    /// <summary>Returns the count in a result, or zero if the result has none.</summary>
    public static int Of(in PeerResult result) => (result.Detail as SubscriberCount)?.Count ?? 0;

    public PeerResult ToResult() => new(PeerStatus.Ok) { Detail = this };
}

/// <summary>
/// A list of channel names, patterns or key prefixes. The list stays encoded, so that many short names use no more
/// memory than the message that carries them.
/// </summary>
/// <param name="Encoded">For each name, its length (u16) followed by its bytes.</param>
internal sealed record NameList(ReadOnlyMemory<byte> Encoded) : PeerDetail
{
    public static NameList Empty { get; } = new(Encoded: default);

    public override long Bytes => Encoded.Length;

    public static long SizeOf(IEnumerable<CacheKey> names) =>
        names.Sum(static name => (long)sizeof(ushort) + name.Bytes.Length);

    public static NameList Of(IReadOnlyCollection<CacheKey> names)
    {
        byte[] encoded = new byte[SizeOf(names)];
        Span<byte> rest = encoded;
        foreach (CacheKey name in names)
        {
            BinaryPrimitives.WriteUInt16LittleEndian(rest, (ushort)name.Bytes.Length);
            name.Bytes.Span.CopyTo(rest[sizeof(ushort)..]);
            rest = rest[(sizeof(ushort) + name.Bytes.Length)..];
        }

        return new NameList(encoded);
    }

    /// <summary>Returns the names as slices of <see cref="Encoded"/>. A truncated name ends the list.</summary>
    public IEnumerable<CacheKey> Decode()
    {
        ReadOnlyMemory<byte> encoded = Encoded;
        while (encoded.Length >= sizeof(ushort))
        {
            int end = sizeof(ushort) + BinaryPrimitives.ReadUInt16LittleEndian(encoded.Span);
            if (end > encoded.Length) yield break;
            yield return new CacheKey(encoded[sizeof(ushort)..end]);
            encoded = encoded[end..];
        }
    }
}

/// <summary>The namespaces of publish/subscribe. The numeric values are part of the wire format.</summary>
internal enum SubscriptionKind : byte
{
    /// <summary>A channel of a component such as the FusionCache backplane. Clients cannot use it.</summary>
    Internal,

    /// <summary>A channel of clients.</summary>
    Channel,

    /// <summary>A glob pattern, which receives the messages of each matching <see cref="Channel"/>.</summary>
    Pattern,

    /// <summary>A channel of clients that no pattern matches, as Redis's SSUBSCRIBE and SPUBLISH use.</summary>
    ShardChannel,
}
