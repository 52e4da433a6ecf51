using System.Buffers;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Unicode;

namespace Pinyon.Primitives;

/// <summary>Encodes text as UTF-8, and rejects unpaired surrogates with an error that gives their position.</summary>
/// <remarks>
/// <see cref="Encoding.UTF8"/> replaces each unpaired surrogate with U+FFFD, so different strings that were truncated
/// inside a character can have the same bytes. Two users could then share one cache entry. All identifiers (keys, tags,
/// group names and member names) are therefore encoded by this class. Display text may use replacement.
/// </remarks>
internal static class StrictUtf8
{
    /// <summary>Encodes <paramref name="text"/> as UTF-8.</summary>
    /// <exception cref="ArgumentNullException">The text is null.</exception>
    /// <exception cref="ArgumentException">
    /// The text contains an unpaired surrogate. The message gives its position.
    /// </exception>
    public static byte[] GetBytes(string text, [CallerArgumentExpression(nameof(text))] string? name = null)
    {
        ArgumentNullException.ThrowIfNull(text, name);
        byte[] bytes = new byte[text.Length];
        if (Ascii.FromUtf16(text, bytes, out _) is OperationStatus.Done) return bytes;

        bytes = new byte[Encoding.UTF8.GetByteCount(text)];
        OperationStatus status = Utf8.FromUtf16(text, bytes, out _, out _, replaceInvalidSequences: false);
        return status is OperationStatus.Done
            ? bytes
            : throw new ArgumentException($"The text {GetValidationError(text)}.", name);
    }

    /// <summary>
    /// Describes the first unpaired surrogate in <paramref name="text"/>, as a phrase that completes "The text ...".
    /// Returns null if the text can be encoded as UTF-8.
    /// </summary>
    public static string? GetValidationError(ReadOnlySpan<char> text)
    {
        int position = Utf16.IndexOfInvalidSubsequence(text);
        return position < 0
            ? null
            : $"has half of a surrogate pair, U+{(int)text[position]:X4}, at position {position}";
    }
}
