using System.Runtime.CompilerServices;

namespace Pinyon.Resp.Codec;

/// <summary>
/// Finds the likely keys of pipelined commands before they are parsed, so that their entries can be prefetched.
/// </summary>
/// <remarks>
/// The result is only a hint. The first argument of every command counts as its key, and malformed input, which
/// <see cref="CommandParser"/> rejects later, may yield arbitrary parts of the input.
/// </remarks>
internal static class KeyLookahead
{
    private const int LineEndBytes = 2;

    /// <summary>A longer argument ends the lookahead. Prefetching gains little for such large commands.</summary>
    private const int MaxLength = 9999;

    private const int MaxArguments = 8;

    /// <summary>Returns the key of the first command of <paramref name="input"/>, and skips that command.</summary>
    /// <returns>False if the command is incomplete, large, inline or without arguments.</returns>
    public static bool TryReadKey(scoped ref ReadOnlySpan<byte> input, out ReadOnlySpan<byte> key)
    {
        key = default;
        ReadOnlySpan<byte> bytes = input;
        int position = 0;
        int count = bytes is [(byte)'*', ..] ? ReadLength(bytes, ref position) : 0;
        if (count is < 2 or > MaxArguments) return false;

        for (int i = 0; i < count; i++)
        {
            int length = ReadLength(bytes, ref position);
            if (length < 0 || length + LineEndBytes > bytes.Length - position) return false;
            if (i == 1) key = bytes.Slice(position, length);
            position += length + LineEndBytes;
        }

        input = bytes[position..];
        return true;
    }

    /// <summary>Returns the number in the header line at a position and skips the line, or returns -1.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int ReadLength(ReadOnlySpan<byte> bytes, ref int position)
    {
        int length = 0;
        for (int i = position + 1; (uint)i < (uint)bytes.Length && length <= MaxLength; i++)
        {
            int digit = bytes[i] - '0';
            if (digit < 0)
            {
                position = i + LineEndBytes;
                return length;
            }

            length = (length * 10) + digit;
        }

        return -1;
    }
}
