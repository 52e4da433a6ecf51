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
    /// <summary>The length of the longest escape sequence, such as <c>\u001f</c>.</summary>
    private const int MaxEscapeLength = 6;

    private static readonly SearchValues<byte> BytesToEscape = SearchValues.Create(
        [(byte)'"', (byte)'\\', .. Enumerable.Range(0, 0x20).Select(code => (byte)code)]);

    /// <summary>The escape sequence of each byte up to the highest one in <see cref="BytesToEscape"/>.</summary>
    private static readonly byte[][] Escapes = [.. Enumerable.Range(0, '\\' + 1).Select(CreateEscape)];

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
        while (!text.IsEmpty)
        {
            Span<byte> free = writer.GetSpan(MaxEscapeLength);
            int written = 0;
            while (!text.IsEmpty && free.Length - written >= MaxEscapeLength)
            {
                ReadOnlySpan<byte> piece = text[..Math.Min(text.Length, free.Length - written)];
                int next = piece.IndexOfAny(BytesToEscape);
                if (next > 0) piece = piece[..next];
                if (next == 0) piece = Escapes[text[0]];
                piece.CopyTo(free[written..]);
                written += piece.Length;
                text = text[(next == 0 ? 1 : piece.Length)..];
            }

            writer.Advance(written);
        }
    }

    /// <summary>Returns the number of bytes that <see cref="Escape"/> writes for a text.</summary>
    public static long GetEscapedLength(ReadOnlySpan<byte> text)
    {
        long length = text.Length;
        for (int next = text.IndexOfAny(BytesToEscape); next >= 0; next = text.IndexOfAny(BytesToEscape))
        {
            length += Escapes[text[next]].Length - 1;
            text = text[(next + 1)..];
        }

        return length;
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

    private static byte[] CreateEscape(int code) => Encoding.ASCII.GetBytes(code switch
    {
        '"' => "\\\"",
        '\\' => "\\\\",
        '\n' => "\\n",
        '\r' => "\\r",
        '\t' => "\\t",
        _ => $"\\u{code:x4}",
    });
}
