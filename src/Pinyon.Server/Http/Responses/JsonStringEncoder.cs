using System.Buffers;
using System.Text;
using System.Text.Unicode;
using Pinyon.Server.Api;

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
    /// <param name="text">UTF-8 text.</param>
    /// <returns>The UTF-8 bytes of the escaped string, including the enclosing quotes.</returns>
    /// <exception cref="ApiException">The text is not UTF-8.</exception>
    public static byte[] Quote(ReadOnlySpan<byte> text)
    {
        ThrowIfBinary(text);
        if (!text.ContainsAny(BytesToEscape)) return [(byte)'"', .. text, (byte)'"'];

        var quoted = new ByteWriter(text.Length + 16);
        quoted.Write("\""u8);
        Escape(text, quoted);
        quoted.Write("\""u8);
        return ByteArrays.Copy(quoted.WrittenSpan);
    }

    /// <summary>Refuses a value that is not UTF-8, because no JSON string has the same bytes.</summary>
    /// <exception cref="ApiException">The value is not UTF-8.</exception>
    public static void ThrowIfBinary(ReadOnlySpan<byte> value)
    {
        if (Utf8.IsValid(value)) return;
        throw new ApiException(
            ApiError.WrongType,
            "The value is not UTF-8 text, so JSON cannot contain it. GET /v1/groups/default/keys/{key} returns it.");
    }

    /// <summary>Writes text with JSON string escaping, without the enclosing quotes.</summary>
    /// <param name="text">Text that <see cref="ThrowIfBinary"/> has accepted.</param>
    /// <param name="writer">The destination for the escaped bytes.</param>
    public static void Escape(ReadOnlySpan<byte> text, IBufferWriter<byte> writer)
    {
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
