using System.Buffers;
using System.Buffers.Binary;

namespace Pinyon.Store;

/// <summary>
/// Reads the ranges of a <see cref="ValuePatch"/>. Each range is encoded as its offset and its length, which are 32-bit
/// little-endian integers, followed by its bytes.
/// </summary>
internal ref struct PatchRanges(ReadOnlySpan<byte> encoded)
{
    private const int HeaderLength = 2 * sizeof(int);

    /// <summary>The ranges that have not been read yet.</summary>
    public ReadOnlySpan<byte> Encoded { get; private set; } = encoded;

    /// <summary>Appends one encoded range to <paramref name="output"/>.</summary>
    public static void Write(IBufferWriter<byte> output, int offset, scoped ReadOnlySpan<byte> bytes)
    {
        Span<byte> range = output.GetSpan(HeaderLength + bytes.Length);
        BinaryPrimitives.WriteInt32LittleEndian(range, offset);
        BinaryPrimitives.WriteInt32LittleEndian(range[sizeof(int)..], bytes.Length);
        bytes.CopyTo(range[HeaderLength..]);
        output.Advance(HeaderLength + bytes.Length);
    }

    /// <summary>Reads the next range. Returns false at the end, or if the range is malformed.</summary>
    public bool TryRead(out int offset, out ReadOnlySpan<byte> bytes)
    {
        offset = 0;
        bytes = default;
        if (Encoded.Length < HeaderLength) return false;

        offset = BinaryPrimitives.ReadInt32LittleEndian(Encoded);
        int length = BinaryPrimitives.ReadInt32LittleEndian(Encoded[sizeof(int)..]);
        if (offset < 0 || (uint)length > Encoded.Length - HeaderLength) return false;

        bytes = Encoded.Slice(HeaderLength, length);
        Encoded = Encoded[(HeaderLength + length)..];
        return true;
    }
}
