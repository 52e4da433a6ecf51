using System.Globalization;

namespace Pinyon.Resp.Codec;

/// <summary>
/// Converts an inline command, which is a line of words as typed into telnet, to a RESP array. Words may be quoted as
/// in redis-cli: double quotes allow escapes such as <c>\n</c> and <c>\x00</c>, and single quotes only <c>\'</c>.
/// </summary>
internal static class InlineCommand
{
    private static ReadOnlySpan<byte> Whitespace => " \t\r\n\v\f"u8;

    /// <summary>Writes the words of a line as an array of bulk strings. Returns false for unbalanced quotes.</summary>
    public static bool TryEncode(ReadOnlySpan<byte> line, RespWriter array)
    {
        using var words = new RespWriter();
        byte[] word = BytePool.Shared.Rent(line.Length);
        try
        {
            int count = 0;
            for (line = line.TrimStart(Whitespace); !line.IsEmpty; line = line.TrimStart(Whitespace))
            {
                if (!TryReadWord(ref line, word, out int length)) return false;
                words.WriteBulkString(word.AsSpan(0, length));
                count++;
            }

            array.WriteArrayHeader(count);
            array.WriteRaw(words.WrittenSpan);
            return true;
        }
        finally
        {
            BytePool.Shared.Return(word);
        }
    }

    private static bool StartsWithSeparator(ReadOnlySpan<byte> text) => text.IsEmpty || Whitespace.Contains(text[0]);

    /// <summary>Removes the first word from <paramref name="line"/>, and copies it without its quotes.</summary>
    private static bool TryReadWord(ref ReadOnlySpan<byte> line, byte[] word, out int length)
    {
        length = 0;
        while (!StartsWithSeparator(line) && line[0] is not ((byte)'"' or (byte)'\''))
        {
            word[length++] = line[0];
            line = line[1..];
        }

        if (StartsWithSeparator(line)) return true;

        byte quote = line[0];
        line = line[1..];
        while (!line.IsEmpty && line[0] != quote)
        {
            word[length++] = ReadQuotedByte(line, quote, out int consumed);
            line = line[consumed..];
        }

        if (line.IsEmpty) return false;
        line = line[1..];
        return StartsWithSeparator(line);
    }

    private static byte ReadQuotedByte(ReadOnlySpan<byte> text, byte quote, out int consumed)
    {
        bool isEscape = quote == '"' ? text is [(byte)'\\', _, ..] : text.StartsWith("\\'"u8);
        consumed = isEscape ? 2 : 1;
        if (!isEscape) return text[0];
        if (text is [_, (byte)'x', var high, var low, ..] && IsHexDigit(high) && IsHexDigit(low))
        {
            consumed = 4;
            return byte.Parse(text[2..4], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
        }

        return (char)text[1] switch
        {
            'n' => (byte)'\n',
            'r' => (byte)'\r',
            't' => (byte)'\t',
            'b' => (byte)'\b',
            'a' => (byte)'\a',
            _ => text[1],
        };

        static bool IsHexDigit(byte character) => char.IsAsciiHexDigit((char)character);
    }
}
