namespace Pinyon;

/// <summary>The rules for the content type of an entry, such as <c>application/json</c>.</summary>
public static class ContentTypes
{
    /// <summary>The maximum length of a content type, in characters.</summary>
    public const int MaxLength = 255;

    internal const string InvalidMessage = "A content type must have 1 to 255 printable ASCII characters.";

    /// <summary>
    /// Returns whether <paramref name="contentType"/> has 1 to <see cref="MaxLength"/> printable ASCII characters, so
    /// that it can be stored with a value and is safe in an HTTP header. The syntax of media types is not checked.
    /// </summary>
    public static bool IsValid(string? contentType) =>
        contentType is { Length: > 0 and <= MaxLength } && !contentType.AsSpan().ContainsAnyExceptInRange(' ', '~');
}
