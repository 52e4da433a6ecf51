using System.Text;
using Field = System.ReadOnlyMemory<byte>?;

namespace Pinyon.Server.Http.Requests;

/// <summary>Reads fields of a query or a form: <c>key=pine&amp;value=a+nut</c>.</summary>
/// <remarks>
/// The framework's reader makes strings of all fields and replaces what is not UTF-8, so different keys would become
/// one. This one decodes only the wanted fields, to bytes and in place. As in Go's net/http, the first field of a name
/// counts, and the body comes before the query.
/// </remarks>
internal static class Form
{
    /// <summary>Far more than any dialect has; it bounds the time that a body of separators takes.</summary>
    public const int MaxFields = 1_000;

    private const string MediaType = "application/x-www-form-urlencoded";

    /// <summary>Reads the field <c>key</c> of the query, or returns why it is no key.</summary>
    public static RequestFault? ReadKey(HttpRequest request, out CacheKey key)
    {
        key = default;
        Span<Field> fields = [null];
        return Find(QueryOf(request), ["key"], fields) ?? KeyPath.ToKey(fields[0].GetValueOrDefault(), out key);
    }

    /// <summary>Reads fields of the body and the query, or returns why they cannot be read.</summary>
    /// <param name="request">The request.</param>
    /// <param name="body">Its body, which is overwritten.</param>
    /// <param name="names">The wanted fields.</param>
    /// <param name="values">Their values in the same order; a missing one is empty.</param>
    public static RequestFault? Read(
        HttpRequest request, Memory<byte> body, ReadOnlySpan<string> names, out ReadOnlyMemory<byte>[] values)
    {
        var fields = new Field[names.Length];
        RequestFault? fault = body.IsEmpty || IsForm(request.ContentType)
            ? Find(body, names, fields) ?? Find(QueryOf(request), names, fields)
            : new RequestFault(StatusCodes.Status415UnsupportedMediaType, $"The body must be {MediaType}.");
        values = Array.ConvertAll(fields, field => field.GetValueOrDefault());
        return fault;
    }

    private static bool IsForm(string? contentType) =>
        contentType is null || contentType.Split(';')[0].Trim().Equals(MediaType, StringComparison.OrdinalIgnoreCase);

    private static byte[] QueryOf(HttpRequest request) =>
        request.QueryString.Value is { Length: > 1 } query ? Encoding.UTF8.GetBytes(query, 1, query.Length - 1) : [];

    private static RequestFault? Find(Memory<byte> form, ReadOnlySpan<string> names, Span<Field> fields)
    {
        int count = 0;
        foreach (Range range in form.Span.Split((byte)'&'))
        {
            if (++count > MaxFields) return RequestFault.TooLarge($"A form or query has at most {MaxFields} fields.");
            Memory<byte> field = form[range];
            int equals = field.Span.IndexOf((byte)'=');
            int i = IndexOf(names, equals < 0 ? field.Span : field.Span[..equals]);
            if (i < 0 || fields[i] is not null) continue;

            Memory<byte> value = equals < 0 ? default : field[(equals + 1)..];
            if (!KeyPath.TryUnescape(value.Span, plusIsSpace: true, out int length))
            {
                return KeyPath.BadEscape($"The field {names[i]}");
            }

            fields[i] = value[..length];
        }

        return null;
    }

    private static int IndexOf(ReadOnlySpan<string> names, Span<byte> name)
    {
        if (!KeyPath.TryUnescape(name, plusIsSpace: true, out int length)) return -1;
        for (int i = 0; i < names.Length; i++)
        {
            if (Ascii.Equals(name[..length], names[i])) return i;
        }

        return -1;
    }
}
