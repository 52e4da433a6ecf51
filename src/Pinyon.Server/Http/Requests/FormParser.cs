using System.Text;
using Field = System.ReadOnlyMemory<byte>?;

namespace Pinyon.Server.Http.Requests;

/// <summary>
/// Parses URL-encoded fields, such as <c>key=pine&amp;value=a+nut</c>, from a query string or a form body.
/// </summary>
/// <remarks>
/// ASP.NET Core's form reader converts all fields to strings and replaces invalid UTF-8, which would make different
/// keys equal. This parser decodes only the requested fields, to bytes and in place. As in Go's net/http, the first
/// occurrence of a field is used, and the body takes precedence over the query string.
/// </remarks>
internal static class FormParser
{
    /// <summary>
    /// The maximum number of fields in a form or query string. No API needs nearly as many; the limit bounds the time
    /// spent on a body that consists only of separators.
    /// </summary>
    public const int MaxFields = 1_000;

    private const string MediaType = "application/x-www-form-urlencoded";

    /// <summary>Reads the cache key from the <c>key</c> parameter of the query string.</summary>
    /// <returns>The error to send if the key is missing or invalid, or null on success.</returns>
    public static RequestError? ReadKey(HttpRequest request, out CacheKey key)
    {
        key = default;
        Span<Field> fields = [null];
        return ReadFields(GetQueryBytes(request), ["key"], fields)
            ?? KeyPathParser.CreateKey(fields[0].GetValueOrDefault(), out key);
    }

    /// <summary>Reads the named fields from a request's form body and query string.</summary>
    /// <param name="request">The HTTP request.</param>
    /// <param name="body">The request body. It is decoded in place, and therefore overwritten.</param>
    /// <param name="names">The names of the fields to read.</param>
    /// <param name="values">
    /// Receives the field values, in the order of <paramref name="names"/>. A missing field is empty.
    /// </param>
    /// <returns>The error to send if the body or query string is malformed, or null on success.</returns>
    public static RequestError? Read(
        HttpRequest request, Memory<byte> body, ReadOnlySpan<string> names, out ReadOnlyMemory<byte>[] values)
    {
        var fields = new Field[names.Length];
        RequestError? error = body.IsEmpty || IsForm(request.ContentType)
            ? ReadFields(body, names, fields) ?? ReadFields(GetQueryBytes(request), names, fields)
            : new RequestError(StatusCodes.Status415UnsupportedMediaType, $"The body must be {MediaType}.");
        values = Array.ConvertAll(fields, field => field.GetValueOrDefault());
        return error;
    }

    private static bool IsForm(string? contentType) =>
        contentType is null || contentType.Split(';')[0].Trim().Equals(MediaType, StringComparison.OrdinalIgnoreCase);

    private static byte[] GetQueryBytes(HttpRequest request) =>
        request.QueryString.Value is { Length: > 1 } query ? Encoding.UTF8.GetBytes(query, 1, query.Length - 1) : [];

    private static RequestError? ReadFields(Memory<byte> form, ReadOnlySpan<string> names, Span<Field> fields)
    {
        int count = 0;
        foreach (Range range in form.Span.Split((byte)'&'))
        {
            if (++count > MaxFields) return RequestError.TooLarge($"A form or query has at most {MaxFields} fields.");
            Memory<byte> field = form[range];
            int equals = field.Span.IndexOf((byte)'=');
            int i = IndexOf(names, equals < 0 ? field.Span : field.Span[..equals]);
            if (i < 0 || fields[i] is not null) continue;

            Memory<byte> value = equals < 0 ? default : field[(equals + 1)..];
            if (!KeyPathParser.TryUnescape(value.Span, plusIsSpace: true, out int length))
            {
                return KeyPathParser.InvalidEscapeError($"The field {names[i]}");
            }

            fields[i] = value[..length];
        }

        return null;
    }

    private static int IndexOf(ReadOnlySpan<string> names, Span<byte> name)
    {
        if (!KeyPathParser.TryUnescape(name, plusIsSpace: true, out int length)) return -1;
        for (int i = 0; i < names.Length; i++)
        {
            if (Ascii.Equals(name[..length], names[i])) return i;
        }

        return -1;
    }
}
