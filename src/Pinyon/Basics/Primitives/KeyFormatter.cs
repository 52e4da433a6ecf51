using System.Text.Unicode;

namespace Pinyon.Primitives;

/// <summary>Formats keys for people.</summary>
internal static class KeyFormatter
{
    /// <summary>The number of a key's bytes that a report shows.</summary>
    public const int MaxLength = 128;

    // These leave space for the 14 bytes of a hash between two ellipses.
    private const int HeadLength = 66;
    private const int TailLength = 48;

    /// <summary>Writes invalid or invisible characters as <c>\xNN</c>, and shortens a long key.</summary>
    /// <param name="key">The key.</param>
    /// <param name="isQuoted">Whether the text goes between single quotes, which it must not be able to close.</param>
    public static string Format(ReadOnlySpan<byte> key, bool isQuoted = false)
    {
        Span<byte> buffer = stackalloc byte[MaxLength];
        ReadOnlySpan<byte> shown = buffer[..Shorten(key, buffer)];
        return isQuoted ? SafeText.EscapeQuotedKey(shown) : SafeText.EscapeKey(shown);
    }

    /// <summary>
    /// Copies a key, and returns the number of bytes written. The middle of a key that exceeds <see cref="MaxLength"/>
    /// becomes a hash of the key, such as "…0badf00d…", so that different keys still look different.
    /// </summary>
    public static int Shorten(ReadOnlySpan<byte> key, Span<byte> destination)
    {
        if (key.Length <= MaxLength)
        {
            key.CopyTo(destination);
            return key.Length;
        }

        ReadOnlySpan<byte> head = key[..HeadLength];
        ReadOnlySpan<byte> tail = key[^TailLength..];
        Utf8.TryWrite(destination, $"{head}…{(uint)StableHash.Of(key):x8}…{tail}", out int length);
        return length;
    }
}
