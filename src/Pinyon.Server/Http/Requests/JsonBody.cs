using System.Text;

namespace Pinyon.Server.Http.Requests;

/// <summary>Finds the JSON text in a request body, which must be UTF-8.</summary>
internal static class JsonBody
{
    public const string NotUtf8Message = "The body is not UTF-8.";

    /// <summary>
    /// Returns the body without the byte order mark that Windows programs put at the start of a file. RFC 8259 lets a
    /// parser ignore the mark, but <see cref="System.Text.Json.Utf8JsonReader"/> rejects it.
    /// </summary>
    public static ReadOnlyMemory<byte> GetText(ReadOnlyMemory<byte> body) =>
        body.Span.StartsWith(Encoding.UTF8.Preamble) ? body[Encoding.UTF8.Preamble.Length..] : body;
}
