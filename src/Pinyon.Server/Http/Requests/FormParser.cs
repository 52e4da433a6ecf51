using System.Text;
using Field = System.ReadOnlyMemory<byte>?;

namespace Pinyon.Server.Http.Requests;

/// <summary>
/// Parses URL-encoded fields, such as <c>key=pine&amp;value=a+nut</c>, from a query string or a form body.
/// </summary>
/// <remarks>
/// ASP.NET Core's form reader converts all fields to strings and replaces invalid UTF-8, which would make different
/// keys equal. This parser decodes fields to bytes, in place. Where it reads fields by name, it follows Go's net/http:
/// the first occurrence of a field is used, and the body takes precedence over the query string.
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
        return ReadFields(GetQueryBytes(request.QueryString), ["key"], fields)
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
            ? ReadFields(body, names, fields) ?? ReadFields(GetQueryBytes(request.QueryString), names, fields)
            : new RequestError(StatusCodes.Status415UnsupportedMediaType, $"The body must be {MediaType}.");
        values = Array.ConvertAll(fields, field => field.GetValueOrDefault());
        return error;
    }

    /// <summary>Returns whether a query string is well-formed and has the named field.</summary>
    public static bool HasField(QueryString queryString, string name)
    {
        Span<Field> fields = [null];
        return ReadFields(GetQueryBytes(queryString), [name], fields) is null && fields[0] is not null;
    }

    /// <summary>Returns a copy of a query string's bytes without the question mark.</summary>
    public static byte[] GetQueryBytes(QueryString queryString) =>
        queryString.Value is { Length: > 1 } query ? Encoding.UTF8.GetBytes(query, 1, query.Length - 1) : [];

    /// <summary>Returns the error for a form or query string that has too many fields, or null.</summary>
    public static RequestError? CheckFieldCount(ReadOnlySpan<byte> form) => form.Count((byte)'&') < MaxFields
        ? null
        : RequestError.TooLarge($"A form or query has at most {MaxFields} fields.");

    /// <summary>Removes the next field from a form or query string, and decodes it in place.</summary>
    /// <param name="form">The fields that have not been read yet.</param>
    /// <param name="name">The field's name, or null if it has a malformed escape sequence.</param>
    /// <param name="value">The field's value, or null if it has a malformed escape sequence.</param>
    /// <returns>False if no field remains.</returns>
    public static bool TryReadField(ref Memory<byte> form, out Field name, out Field value)
    {
        form = form.TrimStart((byte)'&');
        bool hasField = !form.IsEmpty;
        Memory<byte> field = TakeUntil(ref form, (byte)'&');
        name = Decode(TakeUntil(ref field, (byte)'='));
        value = Decode(field);
        return hasField;
    }

    private static bool IsForm(string? contentType) =>
        contentType is null || contentType.Split(';')[0].Trim().Equals(MediaType, StringComparison.OrdinalIgnoreCase);

    /// <summary>Returns the bytes before the first separator, and leaves those after it.</summary>
    private static Memory<byte> TakeUntil(ref Memory<byte> text, byte separator)
    {
        int index = text.Span.IndexOf(separator);
        Memory<byte> start = index < 0 ? text : text[..index];
        text = index < 0 ? default : text[(index + 1)..];
        return start;
    }

    private static Field Decode(Memory<byte> text)
    {
        if (!KeyPathParser.TryUnescape(text.Span, plusIsSpace: true, out int length)) return null;
        return text[..length];
    }

    private static RequestError? ReadFields(Memory<byte> form, ReadOnlySpan<string> names, Span<Field> fields)
    {
        if (CheckFieldCount(form.Span) is { } error) return error;
        while (TryReadField(ref form, out Field name, out Field value))
        {
            int i = IndexOf(names, name.GetValueOrDefault().Span);
            if (i < 0 || fields[i] is not null) continue;
            if (value is null) return KeyPathParser.InvalidEscapeError($"The field {names[i]}");
            fields[i] = value;
        }

        return null;
    }

    private static int IndexOf(ReadOnlySpan<string> names, ReadOnlySpan<byte> name)
    {
        for (int i = 0; i < names.Length; i++)
        {
            if (Ascii.Equals(name, names[i])) return i;
        }

        return -1;
    }
}
