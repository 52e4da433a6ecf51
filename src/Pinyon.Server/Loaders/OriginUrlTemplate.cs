using System.Text;

namespace Pinyon.Server.Loaders;

/// <summary>
/// A URL template that maps a cache key to the URL of its value at an HTTP origin. The template contains <c>{key}</c>
/// once, in its path or query.
/// </summary>
internal sealed class OriginUrlTemplate
{
    public const string ExpectedFormat =
        "a URL such as https://origin.example/users/{key}, with {key} once after the host";

    private const string KeyPlaceholder = "{key}";

    private readonly string _prefix;
    private readonly string _suffix;

    // The template's text before and after {key} within the same path segment, used to detect a key that would turn the
    // segment into "." or "..". The prefix is null if {key} is in the query string.
    private readonly string? _segmentPrefix;
    private readonly string _segmentSuffix;

    private OriginUrlTemplate(string prefix, string suffix)
    {
        _prefix = prefix;
        _suffix = suffix;
        bool isInPath = !prefix.Contains('?', StringComparison.Ordinal);
        int end = suffix.AsSpan().IndexOfAny('/', '?', '#');
        _segmentPrefix = isInPath ? prefix[(prefix.LastIndexOf('/') + 1)..] : null;
        _segmentSuffix = end < 0 ? suffix : suffix[..end];
    }

    public static OriginUrlTemplate? TryParse(string text)
    {
        string[] parts = text.Split(KeyPlaceholder);
        if (parts.Length != 2 || !Uri.TryCreate(parts[0], UriKind.Absolute, out Uri? prefix))
        {
            return null;
        }

        // Require a slash between the host and {key}. Otherwise a key could change the host that is contacted.
        bool isHttp = prefix.Scheme == Uri.UriSchemeHttp || prefix.Scheme == Uri.UriSchemeHttps;
        bool isKeyAfterHost = parts[0].IndexOf('/', prefix.Scheme.Length + Uri.SchemeDelimiter.Length) > 0;
        bool isValid = isHttp && isKeyAfterHost && prefix.UserInfo.Length == 0 && prefix.Fragment.Length == 0;
        return isValid ? new OriginUrlTemplate(parts[0], parts[1]) : null;
    }

    /// <summary>
    /// Returns the origin URL for a key. Every byte of the key except ASCII letters, digits and <c>-._~</c> is
    /// percent-encoded.
    /// </summary>
    /// <returns>
    /// The URL, or null if the key would turn its path segment into <c>.</c> or <c>..</c> and so address a different
    /// resource.
    /// </returns>
    public Uri? GetUrl(CacheKey key)
    {
        ReadOnlySpan<byte> bytes = key.Bytes.Span;
        if (FormsDotSegment(bytes))
        {
            return null;
        }

        var address = new StringBuilder(_prefix, _prefix.Length + _suffix.Length + (3 * bytes.Length));
        foreach (byte value in bytes)
        {
            if (char.IsAsciiLetterOrDigit((char)value) || "-._~"u8.Contains(value))
            {
                address.Append((char)value);
            }
            else
            {
                address.Append($"%{value:X2}");
            }
        }

        address.Append(_suffix);
        var noCanonicalization = new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true };
        return new Uri(address.ToString(), noCanonicalization);
    }

    private bool FormsDotSegment(ReadOnlySpan<byte> key)
    {
        if (_segmentPrefix is null || key.ContainsAnyExcept((byte)'.')) return false;
        string segment = _segmentPrefix + new string('.', Math.Min(key.Length, 3)) + _segmentSuffix;
        return segment.Replace("%2E", ".", StringComparison.OrdinalIgnoreCase) is "." or "..";
    }
}
