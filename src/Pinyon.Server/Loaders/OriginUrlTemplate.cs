using System.Text;
using System.Text.RegularExpressions;

namespace Pinyon.Server.Loaders;

/// <summary>
/// A URL template that maps a cache key to the URL of its value at an HTTP origin. The template contains <c>{key}</c>
/// once, in its path or query. Characters that a URL cannot contain are percent-encoded, and a fragment is dropped.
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
        int end = suffix.AsSpan().IndexOfAny('/', '?');
        _segmentPrefix = isInPath ? prefix[(prefix.LastIndexOf('/') + 1)..] : null;
        _segmentSuffix = end < 0 ? suffix : suffix[..end];
    }

    /// <summary>The scheme, host and port. Unlike the path and the query, they cannot contain credentials.</summary>
    public string Server => $"{_server.Scheme}://{_server.Authority}";

    public static OriginUrlTemplate? TryParse(string text)
    {
        if (text.Trim().Split(KeyPlaceholder) is not [var prefix, var suffix]) return null;
        Match parts = ValidPrefix().Match(prefix);
        if (!parts.Success || ParseServer(parts.Groups["server"].Value) is not { } server) return null;

        string start = server.GetLeftPart(UriPartial.Authority) + Escape(parts.Groups["path"].Value);
        return new OriginUrlTemplate(server, start, Escape(suffix.Split('#')[0]));
    }

    /// <summary>Returns true if an absolute URL has the scheme, host and port of this template.</summary>
    public bool IsSameOrigin(Uri url) =>
        url.Scheme == _server.Scheme && ParseServer($"{url.Scheme}://{url.Authority}") == _server;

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

    // Returns the URL of a server with its host name in ASCII, or null if the text is not valid.
    private static Uri? ParseServer(string text)
    {
        try
        {
            var url = new Uri(text);
            return url.HostNameType is UriHostNameType.IPv6 ? url : new UriBuilder(url) { Host = url.IdnHost }.Uri;
        }
        catch (UriFormatException)
        {
            return null;
        }
    }

    private static string Escape(string text) =>
        InvalidCharacters().Replace(text, invalid => Uri.EscapeDataString(invalid.Value));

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
    [GeneratedRegex(@"^(?<server>https?://[^/\\?#@]+)(?<path>/[^#]*)$", RegexOptions.IgnoreCase, 1000)]
    private static partial Regex ValidPrefix();

    /// <summary>
    /// Matches the characters that RFC 3986 does not allow in a path or query, and a <c>%</c> that starts no escape.
    /// Square brackets are left alone, as in browsers.
    /// </summary>
    [GeneratedRegex(@"[^A-Za-z0-9\-._~!$&'()*+,;=:@/?%\[\]]+|%(?![0-9A-Fa-f]{2})", RegexOptions.None, 1000)]
    private static partial Regex InvalidCharacters();
}
