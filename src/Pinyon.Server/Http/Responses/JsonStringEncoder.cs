using System.Buffers;
using System.Text;
using System.Text.Unicode;

namespace Pinyon.Server.Http.Responses;

/// <summary>
/// Encodes UTF-8 text as a JSON string. Escapes only the characters that JSON requires, so that the output stays
/// readable.
/// </summary>
internal static class JsonStringEncoder
{
    private static readonly SearchValues<byte> BytesToEscape = SearchValues.Create(
        [(byte)'"', (byte)'\\', .. Enumerable.Range(0, 0x20).Select(code => (byte)code)]);

    /// <summary>Encodes text as a JSON string literal.</summary>
    /// <param name="text">UTF-8 text. Invalid bytes are replaced with U+FFFD.</param>
    /// <returns>The UTF-8 bytes of the escaped string, including the enclosing quotes.</returns>
    public static byte[] Quote(ReadOnlySpan<byte> text)
    {
        if (Utf8.IsValid(text) && !text.ContainsAny(BytesToEscape)) return [(byte)'"', .. text, (byte)'"'];

        var quoted = new ArrayBufferWriter<byte>(text.Length + 16);
        quoted.Write("\""u8);
        Escape(text, quoted);
        quoted.Write("\""u8);
        return quoted.WrittenSpan.ToArray();
    }

    /// <summary>Writes text with JSON string escaping, without the enclosing quotes.</summary>
    /// <param name="text">UTF-8 text. Invalid bytes are replaced with U+FFFD.</param>
    /// <param name="writer">The destination for the escaped bytes.</param>
    public static void Escape(ReadOnlySpan<byte> text, IBufferWriter<byte> writer)
    {
        if (!Utf8.IsValid(text)) text = Encoding.UTF8.GetBytes(Encoding.UTF8.GetString(text));
        for (int next = text.IndexOfAny(BytesToEscape); next >= 0; next = text.IndexOfAny(BytesToEscape))
        {
            writer.Write(text[..next]);
            writer.Write(Escape(text[next]));
            text = text[(next + 1)..];
        }

        writer.Write(text);
    }

    /// <summary>
    /// Returns the number of bytes, from 0 to 3, at the end of <paramref name="text"/> that form an incomplete UTF-8
    /// character.
    /// </summary>
    public static int GetIncompleteCharacterLength(ReadOnlySpan<byte> text)
    {
        for (int i = 1; i <= Math.Min(3, text.Length); i++)
        {
            byte code = text[^i];
            if ((code & 0xC0) == 0x80) continue; // Skip UTF-8 continuation bytes.
            int length = code switch
            {
                >= 0xF0 => 4,
                >= 0xE0 => 3,
                >= 0xC0 => 2,
                _ => 1,
            };
            return length > i ? i : 0;
        }

        return 0;
    }

    private static ReadOnlySpan<byte> Escape(byte code) => code switch
    {
        (byte)'"' => "\\\""u8,
        (byte)'\\' => "\\\\"u8,
        (byte)'\n' => "\\n"u8,
        (byte)'\r' => "\\r"u8,
        (byte)'\t' => "\\t"u8,
        _ => Encoding.ASCII.GetBytes($"\\u{code:x4}"),
    };
}
