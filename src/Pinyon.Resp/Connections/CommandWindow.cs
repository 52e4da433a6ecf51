using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Pinyon.Resp.Codec;
using Pinyon.Store;

namespace Pinyon.Resp.Connections;

/// <summary>
/// Up to 16 consecutive commands of a connection that are parsed together, so that their entries can be prefetched.
/// Only the last one can change the connection's database or rights.
/// </summary>
/// <param name="input">The received bytes, from the start of the first command.</param>
/// <param name="ranges">The memory for the positions of the commands' arguments.</param>
internal ref struct CommandWindow(ReadOnlySpan<byte> input, Span<ArgumentRange> ranges)
{
    public const int MaxCommands = 16;

    /// <summary>The number of arguments for which a window has memory. Its last command may have more.</summary>
    public const int MaxArguments = 256;

    private readonly ReadOnlySpan<byte> _input = input;
    private readonly Span<ArgumentRange> _ranges = ranges;
    private InlineArray16<ParsedCommand> _commands;
    private InlineArray16<ulong> _keyHashes;
    private int _keyCount;

    /// <summary>The arguments of a command that has ended the window. They still belong to the parser.</summary>
    private CommandArguments _last;

    public int Count { get; private set; }

    /// <summary>The hashes of the commands' first keys.</summary>
    [UnscopedRef]
    public readonly ReadOnlySpan<ulong> KeyHashes => _keyHashes[.._keyCount];

    /// <summary>Parses the window's commands, and returns the status of the last attempt to parse one.</summary>
    public ParseStatus Parse(CommandParser parser, CommandTable table)
    {
        int start = 0;
        int firstRange = 0;
        while (Count < MaxCommands)
        {
            ParseStatus status = parser.Parse(_input[start..], out _last, out int length);
            if (status is not ParseStatus.Complete) return status;
            Command? row = _last.Count == 0 ? null : table.Resolve(_last, out _);
            _commands[Count++] = new ParsedCommand(row, start, length, firstRange, _last.Count);

            bool isSmallArray = _input[start] == '*' && length <= EntryKey.MaxLength;
            if (row?.Keys.First != 1 || !isSmallArray || !_last.Ranges.TryCopyTo(_ranges[firstRange..])) break;
            _keyHashes[_keyCount++] = new EntryKey(_last[1]).Hash;
            start += length;
            firstRange += _last.Count;
        }

        return ParseStatus.Complete;
    }

    /// <summary>Returns a command's row, or null if the command is unknown or has the wrong arity.</summary>
    public readonly Command? GetRow(int index) => _commands[index].Row;

    /// <summary>Returns the number of input bytes that a command occupies.</summary>
    public readonly int GetLength(int index) => _commands[index].Length;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly CommandArguments GetArguments(int index)
    {
        if (index == _keyCount) return _last;
        (_, int start, int length, int firstRange, int rangeCount) = _commands[index];
        return new(_input.Slice(start, length), _ranges.Slice(firstRange, rangeCount), _keyHashes[index]);
    }

    private readonly record struct ParsedCommand(Command? Row, int Start, int Length, int FirstRange, int RangeCount);
}
