using System.Buffers;
using System.Buffers.Binary;
using System.Runtime.InteropServices;
using System.Text;

namespace Pinyon.Peering.Frames;

/// <summary>Writes the fields of a message, one behind the other, into the span of a buffer.</summary>
/// <remarks>The length of the whole message is known before the first byte, so the buffer grows at most once.</remarks>
internal ref struct MessageWriter
{
    private readonly IBufferWriter<byte> _writer;
    private readonly Span<byte> _bytes;
    private int _at;

    /// <summary>Takes space for a message, and begins it with the length of its header.</summary>
    public MessageWriter(IBufferWriter<byte> writer, int header, long meta, long payload)
    {
        // No writer has a span of int.MaxValue: what is too long for any message is refused as its own limit has it.
        long length = sizeof(ushort) + header + sizeof(uint) + meta + payload;
        _writer = writer;
        _bytes = writer.GetSpan((int)Math.Min(length, int.MaxValue));
        Write((ushort)header);
    }

    /// <summary>Bytes of a text with its length in front.</summary>
    public static int SizeOf(string text) =>
        sizeof(ushort) + (text.Length == 0 ? 0 : Encoding.UTF8.GetByteCount(text));

    /// <summary>The elements of a list in one piece, so that each is not copied by each look at it.</summary>
    /// <param name="list">The list, nearly always an array or of one element.</param>
    /// <param name="only">Where the element of a list of one is put.</param>
    public static ReadOnlySpan<T> ElementsOf<T>(IReadOnlyList<T> list, ref T only)
    {
        if (list is T[] array) return array;
        if (list is List<T> growing) return CollectionsMarshal.AsSpan(growing);
        if (list.Count != 1) return list.ToArray();

        only = list[0];
        return new ReadOnlySpan<T>(ref only);
    }

    public void Write(byte value) => _bytes[_at++] = value;

    public void Write(ushort value)
    {
        BinaryPrimitives.WriteUInt16LittleEndian(_bytes[_at..], value);
        _at += sizeof(ushort);
    }

    public void Write(uint value)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(_bytes[_at..], value);
        _at += sizeof(uint);
    }

    public void Write(ulong value)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(_bytes[_at..], value);
        _at += sizeof(ulong);
    }

    public void Write(long value) => Write((ulong)value);

    public void Write(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(_bytes[_at..]);
        _at += bytes.Length;
    }

    /// <summary>Writes a text with its length in front.</summary>
    public void Write(string text)
    {
        int length = text.Length == 0 ? 0 : Encoding.UTF8.GetBytes(text, _bytes[(_at + sizeof(ushort))..]);
        Write(checked((ushort)length));
        _at += length;
    }

    /// <summary>The message is complete.</summary>
    public readonly void End() => _writer.Advance(_at);
}
