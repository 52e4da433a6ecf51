using System.Net.Http.Headers;

namespace Pinyon.Server.Loaders;

/// <summary>Reads the headers of an origin's response.</summary>
internal static class HttpHeaderExtensions
{
    /// <summary>
    /// Returns the raw, unvalidated values of a header. The typed header properties would drop a whole line of
    /// directives if one of them is malformed.
    /// </summary>
    public static string[] GetLines(this HttpHeaders headers, string name) =>
        headers.NonValidated.TryGetValues(name, out HeaderStringValues values) ? [.. values] : [];

    /// <summary>Parses a header that has the syntax of <c>Cache-Control</c>.</summary>
    public static CacheControlDirectives GetDirectives(this HttpHeaders headers, string name) =>
        CacheControlDirectives.Parse(headers.GetLines(name));
}
