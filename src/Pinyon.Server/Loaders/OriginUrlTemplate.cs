using System.Text;
using System.Text.RegularExpressions;

namespace Pinyon.Server.Loaders;

/// <summary>
/// A URL template that maps a cache key to the URL of its value at an HTTP origin. The template contains <c>{key}</c>
/// once, in its path or query.
/// </summary>
internal sealed partial class OriginUrlTemplate
{
    public const string ExpectedFormat =
        "a URL such as https://origin.example/users/{key}, with {key} once after the host and no user or password";

    private const string KeyPlaceholder = "{key}";

    private readonly Uri _server;
    private readonly string _prefix;
    private readonly string _suffix;

    // The template's text before and after {key} within the same path segment, used to detect a key that would add "."
    // or ".." to the path. The prefix is null if {key} is in the query string.
    private readonly string? _segmentPrefix;
    private readonly string _segmentSuffix;

    private OriginUrlTemplate(Uri server, string prefix, string suffix)
    {
        _server = server;
        _prefix = prefix;
        _suffix = suffix;
        bool isInPath = !prefix.Contains('?', StringComparison.Ordinal);
        int end = suffix.AsSpan().IndexOfAny('/', '?', '#');
        _segmentPrefix = isInPath ? prefix[(prefix.LastIndexOf('/') + 1)..] : null;
        _segmentSuffix = end < 0 ? suffix : suffix[..end];
    }

    /// <summary>The scheme, host and port. Unlike the path and the query, they cannot contain credentials.</summary>
    public string Server => $"{_server.Scheme}://{_server.Authority}";

    public static OriginUrlTemplate? TryParse(string text)
    {
        if (text.Trim().Split(KeyPlaceholder) is not [var prefix, var suffix]) return null;
        return ValidPrefix().IsMatch(prefix) && Uri.TryCreate(prefix, UriKind.Absolute, out Uri? server)
            ? new OriginUrlTemplate(server, prefix, suffix)
            : null;
    }

    /// <summary>Returns true if an absolute URL has the scheme, host and port of this template.</summary>
    public bool IsSameOrigin(Uri url) => url.Scheme == _server.Scheme && url.Authority == _server.Authority;

    /// <summary>
    /// Returns the origin URL for a key. Every byte of the key except ASCII letters, digits and <c>-._~</c> is
    /// percent-encoded.
    /// </summary>
    /// <returns>
    /// The URL, or null if the key is empty or would add the segment <c>.</c> or <c>..</c> to the path, and so would
    /// address a different resource.
    /// </returns>
    public Uri? GetUrl(CacheKey key)
    {
        string encodedKey = Encode(key.Bytes.Span);
        if (key.IsEmpty || FormsDotSegment(encodedKey)) return null;

        var noCanonicalization = new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true };
        return new Uri(_prefix + encodedKey + _suffix, noCanonicalization);
    }

    private static string Encode(ReadOnlySpan<byte> key)
    {
        var text = new StringBuilder(3 * key.Length);
        foreach (byte value in key)
        {
            if (char.IsAsciiLetterOrDigit((char)value) || "-._~"u8.Contains(value))
            {
                text.Append((char)value);
            }
            else
            {
                text.Append($"%{value:X2}");
            }
        }

        return text.ToString();
    }

    // Reads the key's path segment as the most lenient web servers do. Many decode %2F before they resolve "..", and
    // behind a proxy the path can be decoded twice. Some treat a backslash as a slash, or ignore everything after ';'.
    private bool FormsDotSegment(string encodedKey)
    {
        if (_segmentPrefix is null) return false;
        string decoded = Uri.UnescapeDataString(Uri.UnescapeDataString(_segmentPrefix + encodedKey + _segmentSuffix));
        return Array.Exists(decoded.Split('/', '\\'), segment => segment.Split(';', 2)[0] is "." or "..");
    }

    /// <summary>
    /// Matches the text before <c>{key}</c>: the scheme, a host without user information, and a path without a
    /// fragment. The slash after the host ensures that a key cannot change the host or the port.
    /// </summary>
    [GeneratedRegex(@"^https?://[^/\\?#@]+/[^#]*$", RegexOptions.IgnoreCase, 1000)]
    private static partial Regex ValidPrefix();
}
