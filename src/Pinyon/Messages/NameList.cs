using System.Buffers.Binary;

namespace Pinyon.Messages;

/// <summary>
/// Encodes channel names, patterns or key prefixes as the value of a message. Each name is its length (u16) followed
/// by its bytes.
/// </summary>
internal static class NameList
{
    public static long SizeOf(IEnumerable<CacheKey> names) =>
        names.Sum(static name => (long)sizeof(ushort) + name.Bytes.Length);

    public static byte[] Encode(IReadOnlyCollection<CacheKey> names)
    {
        byte[] encoded = new byte[SizeOf(names)];
        Span<byte> rest = encoded;
        foreach (CacheKey name in names)
        {
            BinaryPrimitives.WriteUInt16LittleEndian(rest, (ushort)name.Bytes.Length);
            name.Bytes.Span.CopyTo(rest[sizeof(ushort)..]);
            rest = rest[(sizeof(ushort) + name.Bytes.Length)..];
        }

        return encoded;
    }

    /// <summary>Returns the names as slices of <paramref name="encoded"/>. A truncated name ends the list.</summary>
    public static IEnumerable<CacheKey> Decode(ReadOnlyMemory<byte> encoded)
    {
        while (encoded.Length >= sizeof(ushort))
        {
            int end = sizeof(ushort) + BinaryPrimitives.ReadUInt16LittleEndian(encoded.Span);
            if (end > encoded.Length) yield break;
            yield return new CacheKey(encoded[sizeof(ushort)..end]);
            encoded = encoded[end..];
        }
    }
}
