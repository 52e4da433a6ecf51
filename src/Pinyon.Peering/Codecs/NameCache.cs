using System.Buffers.Binary;
using System.Numerics;
using System.Text;
using System.Text.Unicode;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Caches the strings of recently decoded names, to avoid allocating the same group and member names for every request.
/// </summary>
/// <remarks>
/// The cache is direct-mapped: a name's hash selects one bucket, and the name replaces that bucket's previous entry. No
/// lock is needed, because a bucket is a single reference to an immutable object. A race costs at most one extra
/// string.
/// </remarks>
internal static class NameCache
{
    private const int BucketCount = 256;

    /// <summary>
    /// The maximum length in bytes of a cached name, which keeps the cache below 200 KB. Longer names are decoded every
    /// time.
    /// </summary>
    private const int MaxBytes = 255;

    private const ulong Prime = 0x9E37_79B9_7F4A_7C15;

    private static readonly Name?[] Names = new Name?[BucketCount];

    /// <summary>
    /// Returns the string for a UTF-8 name, from the cache if possible. Returns null if the bytes are not valid UTF-8.
    /// </summary>
    public static string? GetOrDecode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty) return "";
        if (bytes.Length > MaxBytes) return Decode(bytes);

        ref Name? bucket = ref Names[GetBucketIndex(bytes)];
        Name? name = Volatile.Read(ref bucket);
        if (name is not null && bytes.SequenceEqual(name.Bytes)) return name.Text;

        string? text = Decode(bytes);
        if (text is not null) Volatile.Write(ref bucket, new Name(bytes.ToArray(), text));
        return text;
    }

    private static string? Decode(ReadOnlySpan<byte> bytes) =>
        Utf8.IsValid(bytes) ? Encoding.UTF8.GetString(bytes) : null;

    // Returns the cache bucket for a name. The hash covers every byte, because the names in a cluster often differ in
    // only one digit, which can be at any position.
    private static int GetBucketIndex(ReadOnlySpan<byte> bytes)
    {
        ulong hash = (ulong)bytes.Length;
        for (; bytes.Length >= sizeof(ulong); bytes = bytes[sizeof(ulong)..])
        {
            hash = (BitOperations.RotateLeft(hash, 5) ^ BinaryPrimitives.ReadUInt64LittleEndian(bytes)) * Prime;
        }

        foreach (byte b in bytes) hash = (BitOperations.RotateLeft(hash, 5) ^ b) * Prime;
        return (int)(hash >> 56);
    }

    private sealed record Name(byte[] Bytes, string Text);
}
