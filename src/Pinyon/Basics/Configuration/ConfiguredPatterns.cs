using System.Text;

namespace Pinyon.Configuration;

/// <summary>The key patterns that a node's options name.</summary>
internal sealed class ConfiguredPatterns(IReadOnlyList<string> texts)
{
    /// <summary>The maximum number of patterns, which bounds the time to find a key's pattern.</summary>
    public const int MaxCount = 32;

    /// <summary>The maximum length of a pattern, in characters.</summary>
    public const int MaxLength = 128;

    /// <summary>The number of a key's leading bytes that are matched, which bounds the time of a match.</summary>
    public const int MaxExaminedBytes = 1024;

    private readonly KeyPattern[] _patterns = [.. texts.Select(text => new KeyPattern(Encoding.UTF8.GetBytes(text)))];

    public IReadOnlyList<string> Texts => texts;

    public static bool AreValid(IList<string>? texts) =>
        texts is { Count: <= MaxCount } && texts.All(text => text is { Length: > 0 and <= MaxLength });

    /// <summary>Returns the first pattern that matches a key, or null if none does.</summary>
    public string? FindMatch(ReadOnlySpan<byte> key)
    {
        for (int i = 0; i < _patterns.Length; i++)
        {
            if (_patterns[i].Matches(key[..Math.Min(key.Length, MaxExaminedBytes)])) return texts[i];
        }

        return null;
    }
}
