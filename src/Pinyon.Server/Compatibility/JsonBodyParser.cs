using System.Text.Json;
using System.Text.Unicode;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Compatibility;

/// <summary>
/// Parses a request body that must consist of one JSON object, using a streaming reader instead of building a document.
/// </summary>
internal static class JsonBodyParser
{
    private const int MaxDepth = 64;

    /// <summary>
    /// Reads the fields of a JSON object, with the reader positioned at the object's start. Returns the error to send
    /// if the object is not acceptable, or null on success.
    /// </summary>
    public delegate RequestError? FieldReader<T>(ref Utf8JsonReader reader, ReadOnlyMemory<byte> json, out T result);

    /// <summary>
    /// Validates that <paramref name="json"/> is a single JSON object, and reads its fields with
    /// <paramref name="readFields"/>.
    /// </summary>
    /// <returns>The error to send if the body is invalid, or null if <paramref name="result"/> has been set.</returns>
    public static RequestError? Read<T>(ReadOnlyMemory<byte> json, FieldReader<T> readFields, out T result)
    {
        result = default!;
        if (!Utf8.IsValid(json.Span)) return RequestError.BadRequest(JsonBody.NotUtf8Message);
        var reader = new Utf8JsonReader(json.Span, new JsonReaderOptions { MaxDepth = MaxDepth });
        try
        {
            if (!reader.Read() || reader.TokenType is not JsonTokenType.StartObject)
            {
                return RequestError.BadRequest("The body is JSON, but not an object: send {\"key\": value}.");
            }

            if (readFields(ref reader, json, out result) is { } error) return error;
            reader.Read(); // Throws if any data follows the object.
            return null;
        }
        catch (JsonException exception)
        {
            long? line = exception.LineNumber + 1;
            long? position = exception.BytePositionInLine + 1;
            string depthHint = reader.CurrentDepth >= MaxDepth - 1 ? $", or nested deeper than {MaxDepth}" : "";
            return RequestError.BadRequest($"The body is not JSON{depthHint}: line {line}, byte {position}.");
        }
    }

    /// <summary>
    /// Gets the unescaped UTF-8 text of the current JSON string token, without copying if it contains no escapes.
    /// Returns false if the string is not valid Unicode.
    /// </summary>
    public static bool TryGetText(ref Utf8JsonReader reader, ReadOnlyMemory<byte> json, out ReadOnlyMemory<byte> text)
    {
        int start = (int)reader.TokenStartIndex + 1;
        text = json.Slice(start, reader.ValueSpan.Length);
        if (!reader.ValueIsEscaped)
        {
            return true;
        }

        byte[] unescaped = ByteArrays.Allocate(reader.ValueSpan.Length);
        try
        {
            text = unescaped.AsMemory(0, reader.CopyString(unescaped));
            return true;
        }
        catch (InvalidOperationException)
        {
            // Reject the string. It contains an unpaired surrogate escape such as \ud800, which is valid JSON but not
            // valid Unicode.
            return false;
        }
    }
}
