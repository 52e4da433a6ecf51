using System.Net.Http.Headers;
using System.Text;

namespace Pinyon.Server.Loaders;

/// <summary>
/// Packs the response headers that a conditional request needs into a <see cref="LoadResult.Validator"/>, one per line:
/// ETag, Last-Modified, Cache-Control, Expires, and a hash of the tags if there are any. Cache-Control and Expires
/// still apply if a 304 response omits them.
/// </summary>
internal static class HttpValidator
{
    private const char Separator = '\n';
    private const int TagsLine = 4;

    /// <summary>Returns the validator of a response, or null if the response cannot be revalidated.</summary>
    /// <param name="response">The response.</param>
    /// <param name="received">The time at which the response arrived.</param>
    /// <param name="previous">For a 304 response, the validator that it has confirmed.</param>
    public static string? Create(HttpResponseMessage response, DateTimeOffset received, string? previous)
    {
        string entityTag = GetValue(response.Headers, "ETag");
        string modified = GetValue(response.Content.Headers, "Last-Modified");

        // A date cannot reveal another change within the same second (RFC 9110, section 8.8.2.2).
        TimeSpan? unchangedFor = (response.Headers.Date ?? received) - response.Content.Headers.LastModified;
        if (unchangedFor is not { TotalSeconds: >= 1 }) modified = "";
        if (entityTag.Length == 0 && modified.Length == 0) return null;

        string control = GetValue(response.Headers, "Cache-Control");
        string[] values = [entityTag, modified, control, GetValue(response.Content.Headers, "Expires")];
        if (Array.Exists(values, static value => value.AsSpan().ContainsAnyExceptInRange(' ', '~'))) return null;
        string? tags = HashTags(response) ?? previous?.Split(Separator).ElementAtOrDefault(TagsLine);
        string validator = string.Join(Separator, tags is null ? values : [.. values, tags]);
        return LoadResult.IsValidValidator(validator) ? validator : null;
    }

    /// <summary>Makes a request conditional.</summary>
    public static void AddConditions(HttpRequestMessage request, string? validator)
    {
        if (validator?.Split(Separator) is not [var entityTag, var modified, _, _, ..]) return;
        AddIfMissing(request.Headers, "If-None-Match", entityTag);
        AddIfMissing(request.Headers, "If-Modified-Since", modified);
    }

    /// <summary>
    /// Returns false if a 304 response has another ETag or other tags than the cached value, which it therefore must
    /// not renew (RFC 9111, section 4.3.4). The ETags are compared weakly, because a server that compresses a body,
    /// such as nginx, weakens only the ETag of its 200 response.
    /// </summary>
    public static bool IsConfirmedBy(HttpResponseMessage notModified, string validator)
    {
        string[] stored = validator.Split(Separator);
        string entityTag = GetValue(notModified.Headers, "ETag");
        if (entityTag.Length > 0 && WithoutWeakness(entityTag) != WithoutWeakness(stored[0])) return false;
        return HashTags(notModified) is not { } tags || tags == stored.ElementAtOrDefault(TagsLine);

        static string WithoutWeakness(string tag) => tag is ['W', '/', .. var opaque] ? opaque : tag;
    }

    /// <summary>Completes a 304 response with the stored headers that it omits (RFC 9111, section 4.3.4).</summary>
    public static void AddStoredHeaders(HttpResponseMessage response, string validator)
    {
        if (validator.Split(Separator) is not [var entityTag, var modified, var control, var expires, ..]) return;
        AddIfMissing(response.Headers, "ETag", entityTag);
        AddIfMissing(response.Content.Headers, "Last-Modified", modified);
        AddIfMissing(response.Headers, "Cache-Control", control);
        AddIfMissing(response.Content.Headers, "Expires", expires);
    }

    private static string? HashTags(HttpResponseMessage response)
    {
        string[] tags = [.. OriginTags.FromHeaders(response.Headers).Distinct().Order(StringComparer.Ordinal)];
        return tags.Length == 0 ? null : $"{StableHash.Of(Encoding.UTF8.GetBytes(string.Join(Separator, tags))):x}";
    }

    private static string GetValue(HttpHeaders headers, string name) =>
        headers.NonValidated.TryGetValues(name, out HeaderStringValues values) ? values.ToString() : "";

    private static void AddIfMissing(HttpHeaders headers, string name, string value)
    {
        if (value.Length > 0 && !headers.NonValidated.Contains(name)) headers.TryAddWithoutValidation(name, value);
    }
}
