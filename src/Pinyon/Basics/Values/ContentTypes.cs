namespace Pinyon.Values;

/// <summary>The rules for the content type of an entry, such as <c>application/json</c>.</summary>
internal static class ContentTypes
{
    /// <summary>The maximum length of a content type, in characters.</summary>
    public const int MaxLength = 255;

    internal const string InvalidMessage =
        "A content type must have 1 to 255 printable ASCII characters, and must not begin or end with a space.";

    /// <summary>
    /// Returns whether <paramref name="contentType"/> has 1 to <see cref="MaxLength"/> printable ASCII characters and
    /// no space at either end, so that it can be stored with a value and an HTTP header carries it unchanged. The
    /// syntax of media types is not checked.
    /// </summary>
    public static bool IsValid(string? contentType) =>
        contentType is { Length: > 0 and <= MaxLength } and [not ' ', ..] and [.., not ' ']
        && !contentType.AsSpan().ContainsAnyExceptInRange(' ', '~');
}
