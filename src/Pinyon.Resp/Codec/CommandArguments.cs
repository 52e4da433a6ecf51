using System.Runtime.InteropServices;
using System.Text;
using Pinyon.Store;

namespace Pinyon.Resp.Codec;

/// <summary>
/// The arguments of one command, of which the first is the command's name. The bytes are borrowed from a connection's
/// input buffer; <see cref="Store"/> copies them.
/// </summary>
internal readonly ref struct CommandArguments
{
    private const int MaxQuotedBytes = 128;

    private readonly ReadOnlySpan<ArgumentRange> _ranges;

    /// <summary>The hash of <see cref="FirstKey"/>, or 0 if it has not been computed.</summary>
    private readonly ulong _keyHash;

    public CommandArguments(ReadOnlySpan<byte> encoded, ReadOnlySpan<ArgumentRange> ranges, ulong keyHash = 0)
    {
        Encoded = encoded;
        _ranges = ranges;
        _keyHash = keyHash;
    }

    /// <summary>The whole command as a RESP array, even if the client sent it as an inline command.</summary>
    public ReadOnlySpan<byte> Encoded { get; }

    /// <summary>The number of arguments, including the command's name.</summary>
    public int Count => _ranges.Length;

    public ReadOnlySpan<ArgumentRange> Ranges => _ranges;

    /// <summary>The argument after the command's name, which must be a valid key, with its hash.</summary>
    public EntryKey FirstKey => new(this[1], _keyHash == 0 ? new EntryKey(this[1]).Hash : _keyHash);

    public ReadOnlySpan<byte> this[int index] => Encoded.Slice(_ranges[index].Start, _ranges[index].Length);

    /// <summary>Returns the arguments from an index on. <see cref="Encoded"/> remains the whole command.</summary>
    public CommandArguments Skip(int count) => new(Encoded, _ranges[count..]);

    /// <summary>Returns true if an argument equals an ASCII keyword, ignoring case.</summary>
    public bool Is(int index, ReadOnlySpan<byte> word) => Ascii.EqualsIgnoreCase(this[index], word);

    /// <summary>Parses an argument with <see cref="RespNumbers.TryParseInt64"/>.</summary>
    public bool TryGetInt64(int index, out long value) => RespNumbers.TryParseInt64(this[index], out value);

    /// <summary>Decodes an argument as UTF-8. Invalid bytes become replacement characters.</summary>
    public string GetString(int index) => Encoding.UTF8.GetString(this[index]);

    /// <summary>Returns the first 128 bytes of an argument as text, for an error message.</summary>
    public string Quote(int index)
    {
        ReadOnlySpan<byte> argument = this[index];
        return Encoding.UTF8.GetString(argument[..Math.Min(argument.Length, MaxQuotedBytes)]);
    }

    /// <summary>Returns a form that can be run later. A large command is shared with its buffer, not copied.</summary>
    public StoredCommand Store(ByteBuffer input) => new(input.Share(Encoded), _ranges.ToArray());

    /// <summary>Returns the command with <paramref name="encoded"/>, which equals <see cref="Encoded"/>.</summary>
    public StoredCommand AttachTo(ReadOnlyMemory<byte> encoded) => new(encoded, _ranges.ToArray());

    /// <summary>Returns a form that is valid until <see cref="ByteBuffer.EndLoan"/>, without copying.</summary>
    public StoredCommand Borrow(ByteBuffer input) => new(input.Lend(Encoded), _ranges.ToArray());
}

/// <summary>The position of one argument within an encoded command, in bytes.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ArgumentRange(int Start, int Length);
