using System.Buffers.Binary;
using System.Text;
using System.Text.Unicode;
using Pinyon.Placement;
using Pinyon.Values;

namespace Pinyon.Peering.Codecs;

/// <summary>
/// Reads the fields of a peer message in sequence. Keys and values are returned as slices of the message, without
/// copying.
/// </summary>
/// <remarks>
/// Reading past the end returns zero or empty values and sets <see cref="IsMalformed"/> permanently, so the caller can
/// read many fields and check once. All numbers are little-endian.
/// </remarks>
internal ref struct MessageReader
{
    // A message has three sections. Fields are read from the metadata, and values from the payload:
    //   header length u16 | header … | metadata length u32 | metadata … | payload …
    private readonly ReadOnlyMemory<byte> _message;
    private readonly ReadOnlySpan<byte> _bytes;
    private readonly int _metadataEnd;
    private ValueStream? _streamedPayload;
    private int _position;
    private int _payloadPosition;

    /// <summary>
    /// Copies the message's header into <paramref name="header"/> and positions the reader at the start of the
    /// metadata.
    /// </summary>
    /// <param name="message">The message, which must not be modified afterwards.</param>
    /// <param name="streamedPayload">
    /// The payload if it is a single streamed value that is not part of <paramref name="message"/>; otherwise null.
    /// </param>
    /// <param name="header">
    /// A zeroed buffer with the header size of this protocol version. A shorter header from an older sender leaves the
    /// trailing bytes zero, and extra bytes from a newer sender are skipped.
    /// </param>
    public MessageReader(ReadOnlyMemory<byte> message, ValueStream? streamedPayload, scoped Span<byte> header)
    {
        _streamedPayload = streamedPayload;
        _message = message;
        _bytes = message.Span;
        _metadataEnd = _bytes.Length;
        int headerLength = ReadUInt16();
        int start = Advance(headerLength);
        _bytes.Slice(start, IsMalformed ? 0 : Math.Min(headerLength, header.Length)).CopyTo(header);
        HasHeader = headerLength > 0;
        int metadataLength = (int)ReadUInt32();
        start = Advance(metadataLength);
        _payloadPosition = _position;
        _metadataEnd = _position;
        _position = start;
    }

    /// <summary>Whether the reader has encountered a truncated field or an invalid string.</summary>
    public bool IsMalformed { get; private set; }

    /// <summary>Whether the message's header is non-empty.</summary>
    public bool HasHeader { get; }

    /// <summary>Whether the whole message has been read, with no errors and no bytes left over.</summary>
    public readonly bool IsFullyRead =>
        !IsMalformed && _position == _metadataEnd && _payloadPosition == _bytes.Length && _streamedPayload is null;

    public byte ReadByte()
    {
        int start = Advance(sizeof(byte));
        return IsMalformed ? (byte)0 : _bytes[start];
    }

    public bool ReadBoolean() => ReadByte() != 0;

    public ushort ReadUInt16()
    {
        int start = Advance(sizeof(ushort));
        return IsMalformed ? (ushort)0 : BinaryPrimitives.ReadUInt16LittleEndian(_bytes[start..]);
    }

    public uint ReadUInt32()
    {
        int start = Advance(sizeof(uint));
        return IsMalformed ? 0 : BinaryPrimitives.ReadUInt32LittleEndian(_bytes[start..]);
    }

    /// <summary>Reads an unsigned 32-bit integer, and limits it to <see cref="int.MaxValue"/>.</summary>
    public int ReadClampedInt32() => (int)Math.Min(ReadUInt32(), int.MaxValue);

    public ulong ReadUInt64()
    {
        int start = Advance(sizeof(ulong));
        return IsMalformed ? 0 : BinaryPrimitives.ReadUInt64LittleEndian(_bytes[start..]);
    }

    /// <summary>
    /// Reads a signed 64-bit integer. An unsigned value above 2^63-1 is returned as a negative number, so callers
    /// detect an out-of-range duration by checking the sign.
    /// </summary>
    public long ReadInt64() => (long)ReadUInt64();

    /// <summary>Reads <paramref name="length"/> bytes of metadata and returns them as a slice of the message.</summary>
    public ReadOnlyMemory<byte> ReadBytes(int length)
    {
        int start = Advance(length);
        return IsMalformed ? default : _message.Slice(start, length);
    }

    /// <summary>Reads a bitmap with one bit for each slot.</summary>
    public SlotSet ReadSlots() => SlotSet.FromBytes(ReadBytes(SlotSet.ByteLength).Span);

    /// <summary>Reads a value's length from the metadata and returns the corresponding slice of the payload.</summary>
    /// <param name="stream">
    /// If the value is streamed, the stream that delivers it, and the returned slice is then empty. Otherwise null.
    /// </param>
    public ReadOnlyMemory<byte> ReadValue(out ValueStream? stream)
    {
        int length = (int)ReadUInt32();
        stream = _streamedPayload?.Length == length ? _streamedPayload : null;
        if (stream is not null)
        {
            _streamedPayload = null;
            return default;
        }

        if ((uint)length > (uint)(_bytes.Length - _payloadPosition)) MarkMalformed();
        if (IsMalformed) return default;

        int start = _payloadPosition;
        _payloadPosition += length;
        return _message.Slice(start, length);
    }

    /// <summary>
    /// Reads a length-prefixed UTF-8 string that is likely to recur, such as a group name. The string is cached to
    /// avoid allocations.
    /// </summary>
    public string ReadName()
    {
        int length = ReadUInt16();
        int start = Advance(length);
        string? name = IsMalformed ? null : NameCache.GetOrDecode(_bytes.Slice(start, length));
        if (name is null) MarkMalformed();
        return name ?? "";
    }

    /// <summary>
    /// Reads a content type, or returns null if the string is empty. An invalid content type sets
    /// <see cref="IsMalformed"/>.
    /// </summary>
    public string? ReadContentType()
    {
        string contentType = ReadName();
        if (ContentTypes.IsValid(contentType)) return contentType;
        if (contentType.Length > 0) MarkMalformed();
        return null;
    }

    /// <summary>
    /// Reads a length-prefixed UTF-8 string without caching it, for text that differs in every message.
    /// </summary>
    public string ReadText()
    {
        int length = ReadUInt16();
        int start = Advance(length);
        if (IsMalformed || length == 0) return "";

        ReadOnlySpan<byte> text = _bytes.Slice(start, length);
        if (Utf8.IsValid(text)) return Encoding.UTF8.GetString(text);

        MarkMalformed();
        return "";
    }

    /// <summary>
    /// Reads an element count and validates it, so that the caller can safely allocate an array of that size.
    /// </summary>
    /// <param name="maxCount">The maximum permitted count.</param>
    /// <param name="minElementSize">
    /// The minimum encoded size of one element in bytes. A count that cannot fit in the remaining bytes is rejected.
    /// </param>
    /// <param name="count">The count, or zero if it is invalid.</param>
    public ProtocolError ReadCount(int maxCount, int minElementSize, out int count)
    {
        uint announced = ReadUInt32();
        count = 0;
        if (announced > (uint)maxCount) return ProtocolError.TooManyItems;
        if (IsMalformed || announced * (long)minElementSize > _metadataEnd - _position) return ProtocolError.Malformed;

        count = (int)announced;
        return ProtocolError.None;
    }

    private int Advance(int length)
    {
        if ((uint)length > (uint)(_metadataEnd - _position)) MarkMalformed();
        int start = _position;
        _position += IsMalformed ? 0 : length;
        return start;
    }

    private void MarkMalformed()
    {
        IsMalformed = true;
        _position = _metadataEnd;
    }
}
