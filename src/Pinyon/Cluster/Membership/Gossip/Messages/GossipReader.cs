using System.Buffers.Binary;
using System.Text;
using System.Text.Unicode;

namespace Pinyon.Membership.Gossip.Messages;

/// <summary>
/// Reads the fields of a gossip message in sequence, without throwing. If the input is truncated, it sets
/// <see cref="IsMalformed"/>, and all further reads return default values.
/// </summary>
internal ref struct GossipReader(ReadOnlySpan<byte> bytes)
{
    private ReadOnlySpan<byte> _remaining = bytes;

    /// <summary>Whether any field read so far was truncated or invalid.</summary>
    public bool IsMalformed { get; private set; }

    public readonly bool IsAtEnd => _remaining.IsEmpty;

    public byte ReadByte() => ReadBytes(1) is [var value] ? value : default;

    public ushort ReadUInt16() =>
        ReadBytes(sizeof(ushort)) is { IsEmpty: false } value
            ? BinaryPrimitives.ReadUInt16LittleEndian(value)
            : default;

    public uint ReadUInt32() =>
        ReadBytes(sizeof(uint)) is { IsEmpty: false } value ? BinaryPrimitives.ReadUInt32LittleEndian(value) : default;

    public ulong ReadUInt64() =>
        ReadBytes(sizeof(ulong)) is { IsEmpty: false } value ? BinaryPrimitives.ReadUInt64LittleEndian(value) : default;

    /// <summary>
    /// Reads a length-prefixed UTF-8 string. Invalid UTF-8 marks the message as malformed. Otherwise each invalid byte
    /// would become a three-byte replacement character, which could triple the string's size when this node forwards
    /// it.
    /// </summary>
    public string ReadString()
    {
        ReadOnlySpan<byte> text = ReadBytes(ReadUInt16());
        IsMalformed |= !Utf8.IsValid(text);
        return Encoding.UTF8.GetString(text);
    }

    public HostPort ReadAddress()
    {
        IsMalformed |= !HostPort.TryParse(ReadString(), out HostPort address);
        return address;
    }

    /// <summary>Reads a length-prefixed block, and returns a reader for the block's contents.</summary>
    public GossipReader ReadBlock()
    {
        ReadOnlySpan<byte> block = ReadBytes(ReadUInt16());
        return new GossipReader(block) { IsMalformed = IsMalformed };
    }

    private ReadOnlySpan<byte> ReadBytes(int count)
    {
        if (count > _remaining.Length)
        {
            IsMalformed = true;
            _remaining = default;
            return default;
        }

        ReadOnlySpan<byte> result = _remaining[..count];
        _remaining = _remaining[count..];
        return result;
    }
}
