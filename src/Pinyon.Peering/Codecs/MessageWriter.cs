using System.Buffers;
using System.Buffers.Binary;
using System.Text;
using Pinyon.Placement;

namespace Pinyon.Peering.Codecs;

/// <summary>Writes the fields of a peer message in sequence into a buffer.</summary>
/// <remarks>The message's total length is known in advance, so the buffer grows at most once.</remarks>
internal ref struct MessageWriter
{
    private readonly IBufferWriter<byte> _writer;
    private readonly Span<byte> _bytes;
    private int _position;

    /// <summary>
    /// Reserves buffer space for a message with the given section lengths in bytes, and writes the header's length.
    /// </summary>
    public MessageWriter(IBufferWriter<byte> writer, int headerLength, long metadataLength, long payloadLength)
    {
        // Compute the total length, and request a buffer of at most int.MaxValue bytes. An oversized message needs no
        // check here: the buffer writer cannot provide that many bytes, and throws its own size error.
        long length = sizeof(ushort) + headerLength + sizeof(uint) + metadataLength + payloadLength;
        _writer = writer;
        _bytes = writer.GetSpan((int)Math.Min(length, int.MaxValue));
        Write((ushort)headerLength);
    }

    /// <summary>The number of bytes written so far.</summary>
    public readonly int Length => _position;

    private readonly bool IsCounter => _writer is null;

    /// <summary>Creates a writer that has no buffer, and only adds up the <see cref="Length"/> of the fields.</summary>
    public static MessageWriter CreateCounter() => default;

    /// <summary>Returns the encoded size of a string in bytes, including its length prefix.</summary>
    public static int SizeOf(string text) =>
        sizeof(ushort) + (text.Length == 0 ? 0 : Encoding.UTF8.GetByteCount(text));

    public void Write(bool value) => Write(value ? (byte)1 : (byte)0);

    public void Write(byte value)
    {
        if (!IsCounter) _bytes[_position] = value;
        _position++;
    }

    public void Write(ushort value)
    {
        if (!IsCounter) BinaryPrimitives.WriteUInt16LittleEndian(_bytes[_position..], value);
        _position += sizeof(ushort);
    }

    public void Write(uint value)
    {
        if (!IsCounter) BinaryPrimitives.WriteUInt32LittleEndian(_bytes[_position..], value);
        _position += sizeof(uint);
    }

    public void Write(ulong value)
    {
        if (!IsCounter) BinaryPrimitives.WriteUInt64LittleEndian(_bytes[_position..], value);
        _position += sizeof(ulong);
    }

    public void Write(long value) => Write((ulong)value);

    public void Write(ReadOnlySpan<byte> bytes)
    {
        if (!IsCounter) bytes.CopyTo(_bytes[_position..]);
        _position += bytes.Length;
    }

    /// <summary>Writes a bitmap with one bit for each slot.</summary>
    public void Write(SlotSet slots) => Write(slots.AsBytes());

    /// <summary>Writes a string as UTF-8 with a 16-bit length prefix.</summary>
    public void Write(string text)
    {
        int length = IsCounter || text.Length == 0
            ? SizeOf(text) - sizeof(ushort)
            : Encoding.UTF8.GetBytes(text, _bytes[(_position + sizeof(ushort))..]);
        Write(checked((ushort)length));
        _position += length;
    }

    /// <summary>Commits the written bytes to the underlying buffer writer.</summary>
    public readonly void Commit() => _writer.Advance(_position);
}
