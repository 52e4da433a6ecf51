using System.Buffers.Binary;
using System.Text;
using System.Text.Unicode;

namespace Pinyon.Membership.Gossip.Messages;

/// <summary>
/// Reads the fields of a gossip message in sequence, without throwing. If the input is truncated, it sets
/// <see cref="IsDamaged"/>, and all further reads return default values.
/// </summary>
internal ref struct GossipReader(ReadOnlySpan<byte> bytes)
{
    private ReadOnlySpan<byte> _rest = bytes;

    /// <summary>Whether any field read so far was truncated or invalid.</summary>
    public bool IsDamaged { get; private set; }

    public readonly bool IsAtEnd => _rest.IsEmpty;

    public byte TakeByte() => Take(1) is [var value] ? value : default;

    public ushort TakeUInt16() =>
        Take(sizeof(ushort)) is { IsEmpty: false } value ? BinaryPrimitives.ReadUInt16LittleEndian(value) : default;

    public uint TakeUInt32() =>
        Take(sizeof(uint)) is { IsEmpty: false } value ? BinaryPrimitives.ReadUInt32LittleEndian(value) : default;

    public ulong TakeUInt64() =>
        Take(sizeof(ulong)) is { IsEmpty: false } value ? BinaryPrimitives.ReadUInt64LittleEndian(value) : default;

    /// <summary>
    /// Reads a length-prefixed UTF-8 string. Invalid UTF-8 marks the message as malformed, because the replacement
    /// characters could triple the string's size when it is forwarded.
    /// </summary>
    public string TakeText()
    {
        ReadOnlySpan<byte> text = Take(TakeUInt16());
        IsDamaged |= !Utf8.IsValid(text);
        return Encoding.UTF8.GetString(text);
    }

    public HostPort TakeAddress()
    {
        IsDamaged |= !HostPort.TryParse(TakeText(), out HostPort address);
        return address;
    }

    /// <summary>Reads a length-prefixed block, and returns a reader for the block's contents.</summary>
    public GossipReader TakeBlock()
    {
        ReadOnlySpan<byte> block = Take(TakeUInt16());
        return new GossipReader(block) { IsDamaged = IsDamaged };
    }

    private ReadOnlySpan<byte> Take(int count)
    {
        if (count > _rest.Length)
        {
            IsDamaged = true;
            _rest = default;
            return default;
        }

        ReadOnlySpan<byte> taken = _rest[..count];
        _rest = _rest[count..];
        return taken;
    }
}
