using System.Net;
using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Text;

namespace Pinyon.Server.Loaders;

/// <summary>
/// The response headers that a conditional request needs, as they are stored in a <see cref="LoadResult.Validator"/>.
/// </summary>
internal sealed class HttpValidator
{
    // The fields are ETag, Last-Modified, Cache-Control, Expires, a hash of the tags, CDN-Cache-Control,
    // Surrogate-Control, and a hash of the request's headers. The caching headers still apply if a 304 response omits
    // them. Tabs separate the fields.
    //
    // Release 0.3.0 wrote the first four or five fields as lines. It sends no conditions for a validator with fewer
    // lines, so it cannot use one of these with other request headers.
    private const int FieldCount = 8;
    private const int ControlField = 2;
    private const int TagsField = 4;
    private const int RequestField = 7;

    private readonly string[] _fields;

    private HttpValidator(string[] fields) => _fields = fields;

    private string EntityTag => _fields[0];

    /// <summary>Returns the hash that binds a validator to the values of a request's headers.</summary>
    /// <remarks>
    /// The hash reaches other members, so it is too short to identify a secret. It is empty if there are no headers.
    /// </remarks>
    public static string HashRequest(IEnumerable<OriginHeader> headers)
    {
        string text = string.Join('\n', headers
            .Select(header => $"{header.Name.ToLowerInvariant()}: {header.Value}")
            .Order(StringComparer.Ordinal));
        return text is "" ? "" : Convert.ToHexString(SHA256.HashData(Encoding.UTF8.GetBytes(text)), 0, 4);
    }

    /// <summary>Returns a stored validator, or null if there is none that requests with this hash may use.</summary>
    public static HttpValidator? Parse(string? text, string requestHash)
    {
        string[] fields = text?.Split('\t', '\n') ?? [];
        if (fields.Length is 4 or 5)
        {
            // Release 0.3.0 decoded every body, and a 304 would renew that mistake for good.
            if (CacheControlDirectives.Parse([fields[ControlField]]).Contains("no-transform")) return null;
            fields = [.. fields, .. Enumerable.Repeat("", FieldCount - fields.Length)];
        }

        return fields.Length == FieldCount && fields[RequestField] == requestHash ? new HttpValidator(fields) : null;
    }

    /// <summary>Returns the validator of a response, or null if the response cannot be revalidated.</summary>
    /// <param name="response">The response.</param>
    /// <param name="received">The time at which the response arrived.</param>
    /// <param name="requestHash">The result of <see cref="HashRequest"/>.</param>
    /// <param name="confirmed">For a 304 response, the validator that it has confirmed.</param>
    public static string? Create(
        HttpResponseMessage response, DateTimeOffset received, string requestHash, HttpValidator? confirmed)
    {
        string entityTag = GetValue(response.Headers, "ETag");
        string modified = GetValue(response.Content.Headers, "Last-Modified");

        // A date cannot reveal another change within the same second (RFC 9110, section 8.8.2.2).
        TimeSpan? unchangedFor = (response.Headers.Date ?? received) - response.Content.Headers.LastModified;
        if (unchangedFor is not { TotalSeconds: >= 1 }) modified = "";
        if (entityTag.Length == 0 && modified.Length == 0) return null;

        string[] fields =
        [
            entityTag,
            modified,
            GetValue(response.Headers, "Cache-Control"),
            GetValue(response.Content.Headers, "Expires"),
            HashTags(response) ?? confirmed?._fields[TagsField] ?? "",
            GetValue(response.Headers, "CDN-Cache-Control"),
            GetValue(response.Headers, "Surrogate-Control"),
            requestHash,
        ];
        if (Array.Exists(fields, static field => field.AsSpan().ContainsAnyExceptInRange(' ', '~'))) return null;
        string validator = string.Join('\t', fields);
        return LoadResult.IsValidValidator(validator) ? validator : null;
    }

    /// <summary>Makes a request conditional.</summary>
    public void AddConditions(HttpRequestMessage request)
    {
        AddIfMissing(request.Headers, "If-None-Match", EntityTag);
        AddIfMissing(request.Headers, "If-Modified-Since", _fields[1]);
    }

    /// <summary>
    /// Returns false if a 304 response has another ETag or other tags than the cached value, which it therefore must
    /// not renew (RFC 9111, section 4.3.4). The ETags are compared weakly, because a server that compresses a body,
    /// such as nginx, weakens only the ETag of its 200 response.
    /// </summary>
    public bool IsConfirmedBy(HttpResponseMessage notModified)
    {
        string entityTag = GetValue(notModified.Headers, "ETag");
        if (entityTag.Length > 0 && WithoutWeakness(entityTag) != WithoutWeakness(EntityTag)) return false;
        return HashTags(notModified) is not { } tags || tags == _fields[TagsField];

        static string WithoutWeakness(string tag) => tag is ['W', '/', .. var opaque] ? opaque : tag;
    }

    /// <summary>
    /// Returns whether a response repeats the cached value with the same ETag. Apache does so, because it appends the
    /// encoding to the ETag of a compressed body only after it has compared the ETags.
    /// </summary>
    public bool IsIgnoredBy(HttpResponseMessage response) => response.StatusCode is HttpStatusCode.OK
        && GetValue(response.Headers, "ETag") == EntityTag
        && EntityTag.Split('-')[^1] is "gzip\"" or "br\"";

    /// <summary>Completes a 304 response with the stored headers that it omits (RFC 9111, section 4.3.4).</summary>
    public void AddStoredHeaders(HttpResponseMessage response)
    {
        if (_fields is not [var entityTag, var modified, var control, var end, _, var cdn, var surrogate, _]) return;
        AddIfMissing(response.Headers, "ETag", entityTag);
        AddIfMissing(response.Content.Headers, "Last-Modified", modified);
        AddIfMissing(response.Headers, "Cache-Control", control);
        AddIfMissing(response.Content.Headers, "Expires", end);
        AddIfMissing(response.Headers, "CDN-Cache-Control", cdn);
        AddIfMissing(response.Headers, "Surrogate-Control", surrogate);
    }

    private static string? HashTags(HttpResponseMessage response)
    {
        string[] tags = [.. OriginTags.FromHeaders(response.Headers).Distinct().Order(StringComparer.Ordinal)];
        return tags.Length == 0 ? null : $"{StableHash.Of(Encoding.UTF8.GetBytes(string.Join('\n', tags))):x}";
    }

    private static string GetValue(HttpHeaders headers, string name) => string.Join(", ", headers.GetLines(name));

    private static void AddIfMissing(HttpHeaders headers, string name, string value)
    {
        if (value.Length > 0 && !headers.NonValidated.Contains(name)) headers.TryAddWithoutValidation(name, value);
    }
}
