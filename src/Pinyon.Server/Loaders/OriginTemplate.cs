using System.Text;

namespace Pinyon.Server.Loaders;

/// <summary>
/// A URL template that maps a cache key to the URL of its value at an HTTP origin. The template contains <c>{key}</c>
/// once, in its path or query.
/// </summary>
internal sealed class OriginTemplate
{
    public const string Form = "a URL such as https://origin.example/users/{key}, with {key} once after the host";

    private const string Place = "{key}";

    private readonly string _before;
    private readonly string _after;

    // The text before and after {key} within the same path segment. The prefix is null if {key} is in the query string.
    private readonly string? _segmentBefore;
    private readonly string _segmentAfter;

    private OriginTemplate(string before, string after)
    {
        _before = before;
        _after = after;
        bool isInPath = !before.Contains('?', StringComparison.Ordinal);
        int end = after.AsSpan().IndexOfAny('/', '?', '#');
        _segmentBefore = isInPath ? before[(before.LastIndexOf('/') + 1)..] : null;
        _segmentAfter = end < 0 ? after : after[..end];
    }

    public static OriginTemplate? TryParse(string text)
    {
        string[] halves = text.Split(Place);
        if (halves.Length != 2 || !Uri.TryCreate(halves[0], UriKind.Absolute, out Uri? before))
        {
            return null;
        }

        // Require a slash between the host and {key}. Otherwise a key could change the host that is contacted.
        bool isHttp = before.Scheme == Uri.UriSchemeHttp || before.Scheme == Uri.UriSchemeHttps;
        bool isBehindHost = halves[0].IndexOf('/', before.Scheme.Length + Uri.SchemeDelimiter.Length) > 0;
        bool isGood = isHttp && isBehindHost && before.UserInfo.Length == 0 && before.Fragment.Length == 0;
        return isGood ? new OriginTemplate(halves[0], halves[1]) : null;
    }

    /// <summary>
    /// Returns the origin URL for a key. Every byte of the key except ASCII letters, digits and <c>-._~</c> is
    /// percent-encoded.
    /// </summary>
    /// <returns>
    /// The URL, or null if the key would turn its path segment into <c>.</c> or <c>..</c> and so address a different
    /// resource.
    /// </returns>
    public Uri? AddressOf(CacheKey key)
    {
        ReadOnlySpan<byte> bytes = key.Bytes.Span;
        if (IsOtherPlace(bytes))
        {
            return null;
        }

        var address = new StringBuilder(_before, _before.Length + _after.Length + (3 * bytes.Length));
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

        address.Append(_after);
        var asItIs = new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true };
        return new Uri(address.ToString(), asItIs);
    }

    private bool IsOtherPlace(ReadOnlySpan<byte> key)
    {
        if (_segmentBefore is null || key.ContainsAnyExcept((byte)'.')) return false;
        string segment = _segmentBefore + new string('.', Math.Min(key.Length, 3)) + _segmentAfter;
        return segment.Replace("%2E", ".", StringComparison.OrdinalIgnoreCase) is "." or "..";
    }
}
