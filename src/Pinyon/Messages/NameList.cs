using System.Buffers.Binary;

namespace Pinyon.Messages;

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
