using System.Buffers;
using System.Buffers.Binary;

namespace Pinyon.Store;

/// <summary>
/// Reads the ranges that a patch writes to a value. A range is encoded as its offset and its length, which are 32-bit
/// little-endian integers, followed by its bytes. A later range overwrites an earlier one.
/// </summary>
internal ref struct PatchRanges
{
    /// <summary>The length of a range's encoded offset and length.</summary>
    public const int HeaderLength = 2 * sizeof(int);

    private readonly int _onlyOffset;
    private ReadOnlySpan<byte> _onlyBytes;
    private ReadOnlySpan<byte> _encoded;

    /// <summary>Reads encoded ranges.</summary>
    public PatchRanges(ReadOnlySpan<byte> encoded) => _encoded = encoded;

    /// <summary>Reads a single range, which need not be encoded.</summary>
    public PatchRanges(int offset, ReadOnlySpan<byte> bytes)
    {
        _onlyOffset = offset;
        _onlyBytes = bytes;
    }

    /// <summary>The encoded length of the ranges that have not been read yet.</summary>
    public readonly int EncodedLength => _onlyBytes.IsEmpty ? _encoded.Length : HeaderLength + _onlyBytes.Length;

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
        offset = _onlyOffset;
        bytes = _onlyBytes;
        _onlyBytes = default;
        if (!bytes.IsEmpty) return true;
        if (_encoded.Length < HeaderLength) return false;

        offset = BinaryPrimitives.ReadInt32LittleEndian(_encoded);
        int length = BinaryPrimitives.ReadInt32LittleEndian(_encoded[sizeof(int)..]);
        if (length < 0 || length > _encoded.Length - HeaderLength) return false;

        bytes = _encoded.Slice(HeaderLength, length);
        _encoded = _encoded[(HeaderLength + length)..];
        return true;
    }

    /// <summary>Returns whether all ranges are well-formed and lie within a value of the given length.</summary>
    public readonly bool AreWithin(long length)
    {
        PatchRanges ranges = this;
        while (ranges.TryRead(out int offset, out ReadOnlySpan<byte> bytes))
        {
            if (offset < 0 || offset > length - bytes.Length) return false;
        }

        return ranges.EncodedLength == 0;
    }

    /// <summary>Writes the ranges to a value.</summary>
    public readonly void ApplyTo(Span<byte> value)
    {
        PatchRanges ranges = this;
        while (ranges.TryRead(out int offset, out ReadOnlySpan<byte> bytes)) bytes.CopyTo(value[offset..]);
    }

    /// <summary>Returns a copy of the ranges in encoded form.</summary>
    public readonly ReadOnlyMemory<byte> Encode()
    {
        if (_onlyBytes.IsEmpty) return ByteArrays.Copy(_encoded);
        var output = new ByteWriter(EncodedLength);
        Write(output, _onlyOffset, _onlyBytes);
        return output.WrittenMemory;
    }
}
