using System.Net.Http.Headers;

namespace Pinyon.Server.Loaders;

/// <summary>
/// Packs the response headers that a conditional request needs into a <see cref="LoadResult.Validator"/>, one per line:
/// ETag, Last-Modified, Cache-Control and Expires. The last two still apply if a 304 response omits them.
/// </summary>
internal static class HttpValidator
{
    private const char Separator = '\n';

    /// <summary>Returns the validator of a response, or null if the response cannot be revalidated.</summary>
    public static string? Create(HttpResponseMessage response, DateTimeOffset received)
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
        string validator = string.Join(Separator, values);
        return LoadResult.IsValidValidator(validator) ? validator : null;
    }

    /// <summary>Makes a request conditional.</summary>
    public static void AddConditions(HttpRequestMessage request, string? validator)
    {
        if (validator?.Split(Separator) is not [var entityTag, var modified, _, _]) return;
        AddIfMissing(request.Headers, "If-None-Match", entityTag);
        AddIfMissing(request.Headers, "If-Modified-Since", modified);
    }

    /// <summary>Completes a 304 response with the stored headers that it omits (RFC 9111, section 4.3.4).</summary>
    public static void AddStoredHeaders(HttpResponseMessage response, string validator)
    {
        if (validator.Split(Separator) is not [var entityTag, var modified, var control, var expires]) return;
        AddIfMissing(response.Headers, "ETag", entityTag);
        AddIfMissing(response.Content.Headers, "Last-Modified", modified);
        AddIfMissing(response.Headers, "Cache-Control", control);
        AddIfMissing(response.Content.Headers, "Expires", expires);
    }

    private static string GetValue(HttpHeaders headers, string name) =>
        headers.NonValidated.TryGetValues(name, out HeaderStringValues values) ? values.ToString() : "";

    private static void AddIfMissing(HttpHeaders headers, string name, string value)
    {
        if (value.Length > 0 && !headers.NonValidated.Contains(name)) headers.TryAddWithoutValidation(name, value);
    }
}
