using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Pinyon.Resp.Codec;

/// <summary>Parses the commands that a client sends: arrays of bulk strings, and inline commands.</summary>
/// <remarks>
/// After <see cref="ParseStatus.Incomplete"/>, pass the same bytes again with more appended. The parser resumes at the
/// argument where it stopped, so its work is linear in the size of the input. It allocates nothing for announced
/// lengths. A command cannot contain arrays, so there is no nesting to limit.
/// </remarks>
internal sealed class CommandParser
{
    /// <summary>The maximum length of an inline command.</summary>
    public const int MaxInlineBytes = 64 << 10;

    /// <summary>The maximum number of words of an inline command. A short word grows eightfold when parsed.</summary>
    public const int MaxInlineArguments = 4096;

    /// <summary>The longest bulk string that Redis accepts. A longer one gets exactly the error of Redis.</summary>
    private const int MaxBulkBytes = 512 << 20;

    /// <summary>The length within which the line with an array's or a bulk string's length must end.</summary>
    private const int MaxHeaderBytes = 32;

    private const int RetainedRanges = 32;
    private const int LineEndBytes = 2;

    private ArgumentRange[] _ranges = new ArgumentRange[RetainedRanges];

    /// <summary>The array form of the last inline command.</summary>
    private RespWriter? _inline;

    /// <summary>The number of bytes of the current command that have been parsed.</summary>
    private int _position;

    /// <summary>The announced number of arguments, or 0 until the array's header has been parsed.</summary>
    private int _count;

    private int _parsedCount;

    public CommandLimits Limits { get; set; } = CommandLimits.None;

    /// <summary>The error reply after <see cref="ParseStatus.Invalid"/>.</summary>
    public string? Error { get; private set; }

    /// <summary>
    /// The position at which the argument that is being received ends, if that argument is most of an incomplete
    /// command; otherwise 0. The input buffer need not grow much beyond this size.
    /// </summary>
    public int ExpectedBytes { get; private set; }

    private bool IsUnauthenticated => Limits == CommandLimits.Unauthenticated;

    /// <summary>Parses the first command of the input.</summary>
    /// <param name="input">The received bytes, from the start of the command.</param>
    /// <param name="arguments">The command, which is valid until the next call of any method.</param>
    /// <param name="consumed">The length of the command in <paramref name="input"/>.</param>
    public ParseStatus Parse(ReadOnlySpan<byte> input, out CommandArguments arguments, out int consumed)
    {
        arguments = default;
        consumed = 0;
        if (input.IsEmpty) return ParseStatus.Incomplete;
        if (input[0] != '*') return ParseInline(input, out arguments, out consumed);

        ParseStatus status = ScanArray(input);
        if (status is not ParseStatus.Complete) return status;
        int count = _count;
        int length = _position;
        Reset();
        if (count > _ranges.Length)
        {
            // Allocate the positions of many arguments only now that all of them have arrived, and scan once more.
            _ranges = new ArgumentRange[count];
            return Parse(input, out arguments, out consumed);
        }

        arguments = new CommandArguments(input[..length], _ranges.AsSpan(0, count));
        consumed = length;
        return ParseStatus.Complete;
    }

    /// <summary>Forgets an incomplete command.</summary>
    public void Reset()
    {
        _position = _count = _parsedCount = 0;
        ExpectedBytes = 0;
    }

    /// <summary>Releases the memory that earlier commands needed. An incomplete command is not forgotten.</summary>
    public void Trim()
    {
        if (_ranges.Length > RetainedRanges) Array.Resize(ref _ranges, RetainedRanges);
        _inline?.Clear();
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ParseStatus ScanArray(ReadOnlySpan<byte> input)
    {
        ParseStatus status = _count == 0 ? ScanArrayHeader(input) : ParseStatus.Complete;
        while (status is ParseStatus.Complete && ScanShortStrings(input) < _count) status = ScanBulkString(input);
        return status;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private ParseStatus ScanArrayHeader(ReadOnlySpan<byte> input)
    {
        if (input is [_, > (byte)'0' and <= (byte)'9', (byte)'\r', (byte)'\n', ..] && Limits.MaxArguments > 9)
        {
            _count = input[1] - '0';
            _position = 2 + LineEndBytes;
            return ParseStatus.Complete;
        }

        return ScanLongArrayHeader(input);
    }

    private ParseStatus ScanLongArrayHeader(ReadOnlySpan<byte> input)
    {
        ParseStatus status = ReadHeader(input, out long count, out int headerLength);
        if (status is ParseStatus.Incomplete) return status;
        if (status is ParseStatus.Invalid || count > int.MaxValue) return FailHeader(input, "multibulk", "mbulk");
        if (count > Limits.MaxArguments) return FailLimit("multibulk", Limits.MaxArguments, "arguments");

        _count = (int)Math.Max(count, 0);
        _position = headerLength;
        return ParseStatus.Complete;
    }

    // Scans the arguments that are complete, valid and 1 to 9,999 bytes long. Returns the index of the next one.
    private int ScanShortStrings(ReadOnlySpan<byte> input)
    {
        const int MaxShortHeaderBytes = 7;
        ArgumentRange[] ranges = _ranges;
        input = input[..Math.Min(input.Length, Limits.MaxBytes)];
        int position = _position;
        int index = _parsedCount;
        for (; index < _count && input.Length - position >= MaxShortHeaderBytes; index++)
        {
            ReadOnlySpan<byte> header = input.Slice(position, MaxShortHeaderBytes);
            int length = header[1] - '0';
            if (header[0] != '$' || length is < 1 or > 9) break;
            int next = 2;
            while (next < 5 && char.IsAsciiDigit((char)header[next])) length = (10 * length) + header[next++] - '0';

            int start = position + next + LineEndBytes;
            if (length + LineEndBytes > input.Length - start) break;
            if (!IsLineEnd(header, next) || !IsLineEnd(input, start + length)) break;
            if ((uint)index < (uint)ranges.Length) ranges[index] = new ArgumentRange(start, length);
            position = start + length + LineEndBytes;
        }

        _position = position;
        ExpectedBytes = 0;
        return _parsedCount = index;
    }

    private ParseStatus ScanBulkString(ReadOnlySpan<byte> input)
    {
        ReadOnlySpan<byte> rest = input[_position..];
        if (rest.IsEmpty) return ParseStatus.Incomplete;
        if (rest[0] != '$') return FailType(rest[0]);

        ParseStatus status = ReadHeader(rest, out long length, out int headerLength);
        if (status is ParseStatus.Incomplete) return status;
        bool isValid = status is ParseStatus.Complete && length is >= 0 and <= MaxBulkBytes;
        if (!isValid) return FailHeader(rest, "bulk", "bulk");

        int start = _position + headerLength;
        long end = start + length + LineEndBytes;
        if (end > Limits.MaxBytes) return FailLimit("bulk", Limits.MaxBytes, "bytes");
        if (end > input.Length)
        {
            if (length > start) ExpectedBytes = (int)end;
            return ParseStatus.Incomplete;
        }

        if (!IsLineEnd(input, (int)end - LineEndBytes)) return Fail("a bulk string does not have its announced length");
        if (_parsedCount < _ranges.Length) _ranges[_parsedCount] = new ArgumentRange(start, (int)length);
        _parsedCount++;
        _position = (int)end;
        return ParseStatus.Complete;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static bool IsLineEnd(ReadOnlySpan<byte> input, int position) =>
        BinaryPrimitives.ReadUInt16LittleEndian(input.Slice(position, LineEndBytes)) == ('\r' | ('\n' << 8));

    /// <summary>Reads a line that consists of a type prefix and a number.</summary>
    private static ParseStatus ReadHeader(ReadOnlySpan<byte> input, out long number, out int length)
    {
        int end = 1;
        while (end < input.Length && end < MaxHeaderBytes && input[end] != '\r') end++;
        number = 0;
        length = end + LineEndBytes;
        if (end == MaxHeaderBytes) return ParseStatus.Invalid;
        if (length > input.Length) return ParseStatus.Incomplete;

        bool isValid = RespNumbers.TryParseInt64(input[1..end], out number) && input[end + 1] == '\n';
        return isValid ? ParseStatus.Complete : ParseStatus.Invalid;
    }

    private ParseStatus ParseInline(ReadOnlySpan<byte> input, out CommandArguments arguments, out int consumed)
    {
        arguments = default;
        consumed = 0;
        int newline = input[_position..].IndexOf((byte)'\n');
        int length = newline < 0 ? input.Length : _position + newline;
        if (length > Math.Min(MaxInlineBytes, Limits.MaxBytes)) return Fail("too big inline request");
        _position = length;
        if (newline < 0) return ParseStatus.Incomplete;

        Reset();
        _inline ??= new RespWriter();
        _inline.Truncate(0);
        if (!InlineCommand.TryEncode(input[..length], _inline)) return Fail("unbalanced quotes in request");
        consumed = length + 1;
        ParseStatus status = Parse(_inline.WrittenSpan, out arguments, out _);
        return arguments.Count > MaxInlineArguments ? Fail("too big inline request") : status;
    }

    // Formatting a message inside a scanning method would make that method clear a buffer on every call.
    [MethodImpl(MethodImplOptions.NoInlining)]
    private ParseStatus FailType(byte type) => Fail($"expected '$', got '{(char)type}'");

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ParseStatus FailHeader(ReadOnlySpan<byte> header, string name, string shortName) =>
        Fail(header.Contains((byte)'\r') ? $"invalid {name} length" : $"too big {shortName} count string");

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ParseStatus FailLimit(string name, int limit, string unit) => Fail(IsUnauthenticated
        ? $"unauthenticated {name} length"
        : $"invalid {name} length; a command may have at most {limit} {unit}");

    private ParseStatus Fail(string reason)
    {
        Reset();
        Error = $"ERR Protocol error: {reason}";
        return ParseStatus.Invalid;
    }
}

/// <summary>The limits that <see cref="CommandParser"/> applies to each command.</summary>
/// <param name="MaxArguments">The maximum number of arguments, including the command's name.</param>
/// <param name="MaxBytes">The maximum size of the encoded command.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CommandLimits(int MaxArguments, int MaxBytes)
{
    public const int MaxUnauthenticatedArguments = 10;
    public const int MaxUnauthenticatedBytes = 16 << 10;

    /// <summary>The limits for input that has already passed a connection's limits.</summary>
    public static CommandLimits None => new(int.MaxValue, int.MaxValue);

    /// <summary>The limits for a client that must still authenticate. They leave room for AUTH and HELLO.</summary>
    public static CommandLimits Unauthenticated => new(MaxUnauthenticatedArguments, MaxUnauthenticatedBytes);
}

/// <summary>The outcome of <see cref="CommandParser.Parse"/>.</summary>
internal enum ParseStatus
{
    /// <summary>The input starts with a whole command, which may have no arguments at all.</summary>
    Complete,

    /// <summary>The input ends before the first command does.</summary>
    Incomplete,

    /// <summary>The input violates the protocol or a limit. <see cref="CommandParser.Error"/> has the reason.</summary>
    Invalid,
}
