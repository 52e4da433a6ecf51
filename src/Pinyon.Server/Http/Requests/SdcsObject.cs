using System.Text.Json;
using Pair = System.Collections.Generic.KeyValuePair<Pinyon.CacheKey, Pinyon.CacheValue>;

namespace Pinyon.Server.Http.Requests;

/// <summary>Reads the JSON object of an SDCS <c>POST</c> into keys and values.</summary>
/// <remarks>
/// A string value is stored as its characters, as clients of other dialects expect; every other value is stored as its
/// JSON text and marked with <see cref="Keyspace.JsonFlag"/>.
/// </remarks>
internal static class SdcsObject
{
    /// <summary>The maximum of fields in one object: each takes some 200 bytes while the request is served.</summary>
    public const int MaxFields = 100_000;

    /// <returns>Why the object is refused; null if <paramref name="pairs"/> has all of its fields, in order.</returns>
    public static RequestFault? Parse(ReadOnlyMemory<byte> json, out IReadOnlyList<Pair> pairs) =>
        JsonBody.Read(json, ReadPairs, out pairs);

    private static RequestFault? ReadPairs(
        ref Utf8JsonReader reader, ReadOnlyMemory<byte> json, out IReadOnlyList<Pair> pairs)
    {
        List<Pair> read = [];
        pairs = read;
        while (reader.Read() && reader.TokenType is JsonTokenType.PropertyName)
        {
            if (read.Count == MaxFields)
            {
                return RequestFault.TooLarge($"An object has at most {MaxFields} keys; send the rest in another.");
            }

            bool isText = JsonBody.TryText(ref reader, json, out ReadOnlyMemory<byte> key);
            if (JudgeKey(key, isText, read.Count + 1) is { } fault)
            {
                return fault;
            }

            read.Add(new(new CacheKey(key), ValueOf(ref reader, json)));
        }

        return null;
    }

    private static RequestFault? JudgeKey(ReadOnlyMemory<byte> key, bool isText, int number) => key.Span switch
    {
        _ when !isText => RequestFault.Bad($"Key {number} is not Unicode text."),
        { IsEmpty: true } => RequestFault.Bad($"Key {number} is empty."),
        { Length: > CacheKey.MaxLength } => RequestFault.TooLarge(
            $"A key has at most {CacheKey.MaxLength} bytes; key {number} has {key.Length}."),
        var bytes when bytes.Contains((byte)0) => RequestFault.Bad(
            $"Key {number} has a NUL character, which no path can contain: it could never be read."),
        _ => null,
    };

    private static CacheValue ValueOf(ref Utf8JsonReader reader, ReadOnlyMemory<byte> json)
    {
        reader.Read();
        if (reader.TokenType is JsonTokenType.String
            && JsonBody.TryText(ref reader, json, out ReadOnlyMemory<byte> text))
        {
            return new CacheValue(text);
        }

        var start = (int)reader.TokenStartIndex;
        reader.Skip();
        return new CacheValue(json[start..(int)reader.BytesConsumed], Keyspace.JsonFlag);
    }
}
