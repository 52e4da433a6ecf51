using System.Text.Json;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Compatibility;

/// <summary>Parses the JSON object in the body of an SDCS <c>POST</c> request into cache keys and values.</summary>
/// <remarks>
/// A JSON string is stored as its unescaped text, which is what clients of the other HTTP APIs expect to read. Any
/// other JSON value is stored as JSON text and marked with <see cref="ServedGroup.JsonFlag"/>.
/// </remarks>
internal static class SdcsBodyParser
{
    /// <summary>Parses a JSON object into one key-value pair per field, in document order.</summary>
    /// <returns>The error to send if the body is invalid, or null on success.</returns>
    public static RequestError? Parse(ReadOnlyMemory<byte> json, int maxFields, out IReadOnlyList<BatchWrite> pairs)
    {
        return JsonBodyParser.Read(json, ReadFields, out pairs);

        RequestError? ReadFields(
            ref Utf8JsonReader reader, ReadOnlyMemory<byte> body, out IReadOnlyList<BatchWrite> read) =>
            ReadPairs(ref reader, body, maxFields, out read);
    }

    private static RequestError? ReadPairs(
        ref Utf8JsonReader reader, ReadOnlyMemory<byte> json, int maxFields, out IReadOnlyList<BatchWrite> pairs)
    {
        List<BatchWrite> parsedPairs = [];
        pairs = parsedPairs;
        while (reader.Read() && reader.TokenType is JsonTokenType.PropertyName)
        {
            if (parsedPairs.Count == maxFields)
            {
                return RequestError.TooLarge($"An object has at most {maxFields} keys; send the rest in another.");
            }

            bool isValidUnicode = JsonBodyParser.TryGetText(ref reader, json, out ReadOnlyMemory<byte> key);
            if (ValidateKey(key, isValidUnicode, parsedPairs.Count + 1) is { } error)
            {
                return error;
            }

            parsedPairs.Add(new(new CacheKey(key), ReadValue(ref reader, json)));
        }

        return null;
    }

    private static RequestError? ValidateKey(ReadOnlyMemory<byte> key, bool isValidUnicode, int number) =>
        key.Span switch
        {
            _ when !isValidUnicode => RequestError.BadRequest($"Key {number} is not Unicode text."),
            { IsEmpty: true } => RequestError.BadRequest($"Key {number} is empty."),
            { Length: > CacheKey.MaxLength } => RequestError.TooLarge(
                $"A key has at most {CacheKey.MaxLength} bytes; key {number} has {key.Length}."),
            var bytes when bytes.Contains((byte)0) => RequestError.BadRequest(
                $"Key {number} has a NUL character, which no path can contain: it could never be read."),
            _ => null,
        };

    private static CacheValue ReadValue(ref Utf8JsonReader reader, ReadOnlyMemory<byte> json)
    {
        reader.Read();
        if (reader.TokenType is JsonTokenType.String
            && JsonBodyParser.TryGetText(ref reader, json, out ReadOnlyMemory<byte> text))
        {
            return new CacheValue(text);
        }

        var start = (int)reader.TokenStartIndex;
        reader.Skip();
        return new CacheValue(json[start..(int)reader.BytesConsumed], ServedGroup.JsonFlag);
    }
}
