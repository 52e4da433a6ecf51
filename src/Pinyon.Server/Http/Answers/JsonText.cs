using System.Buffers;
using System.Text;
using System.Text.Unicode;

namespace Pinyon.Server.Http.Answers;

/// <summary>Writes text as a readable JSON string: only characters that JSON requires are escaped.</summary>
internal static class JsonText
{
    private static readonly SearchValues<byte> Escaped = SearchValues.Create(
        [(byte)'"', (byte)'\\', .. Enumerable.Range(0, 0x20).Select(code => (byte)code)]);

    /// <param name="text">UTF-8; invalid bytes become U+FFFD.</param>
    /// <returns>The string, in quotes.</returns>
    public static byte[] Quote(ReadOnlySpan<byte> text)
    {
        if (Utf8.IsValid(text) && !text.ContainsAny(Escaped)) return [(byte)'"', .. text, (byte)'"'];

        var quoted = new ArrayBufferWriter<byte>(text.Length + 16);
        quoted.Write("\""u8);
        Escape(text, quoted);
        quoted.Write("\""u8);
        return quoted.WrittenSpan.ToArray();
    }

    /// <summary>Writes text as a part of a JSON string.</summary>
    /// <param name="text">UTF-8; invalid bytes become U+FFFD.</param>
    /// <param name="writer">Where to.</param>
    public static void Escape(ReadOnlySpan<byte> text, IBufferWriter<byte> writer)
    {
        if (!Utf8.IsValid(text)) text = Encoding.UTF8.GetBytes(Encoding.UTF8.GetString(text));
        for (int next = text.IndexOfAny(Escaped); next >= 0; next = text.IndexOfAny(Escaped))
        {
            writer.Write(text[..next]);
            writer.Write(Escape(text[next]));
            text = text[(next + 1)..];
        }

        writer.Write(text);
    }

    /// <summary>The bytes at the end of a text that begin a character and do not end it: 0 to 3.</summary>
    public static int CutCharacter(ReadOnlySpan<byte> text)
    {
        for (int i = 1; i <= Math.Min(3, text.Length); i++)
        {
            byte code = text[^i];
            if ((code & 0xC0) == 0x80) continue;   // not the first byte of its character
            int length = code >= 0xF0 ? 4 : code >= 0xE0 ? 3 : code >= 0xC0 ? 2 : 1;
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
