using System.Text.Json;
using System.Text.Unicode;

namespace Pinyon.Server.Http.Requests;

/// <summary>Reads a body that must be one JSON object, without building a document of it.</summary>
internal static class JsonBody
{
    private const int MaxDepth = 64;

    /// <summary>Reads from the start of the object to its end, or returns why it is refused.</summary>
    public delegate RequestFault? FieldReader<T>(ref Utf8JsonReader reader, ReadOnlyMemory<byte> json, out T result);

    /// <returns>Why the body is refused; null if there is a <paramref name="result"/>.</returns>
    public static RequestFault? Read<T>(ReadOnlyMemory<byte> json, FieldReader<T> fields, out T result)
    {
        result = default!;
        if (!Utf8.IsValid(json.Span)) return RequestFault.Bad("The body is not UTF-8.");
        var reader = new Utf8JsonReader(json.Span, new JsonReaderOptions { MaxDepth = MaxDepth });
        try
        {
            if (!reader.Read() || reader.TokenType is not JsonTokenType.StartObject)
            {
                return RequestFault.Bad("The body is JSON, but not an object: send {\"key\": value}.");
            }

            if (fields(ref reader, json, out result) is { } fault) return fault;
            reader.Read();   // throws if anything follows the object
            return null;
        }
        catch (JsonException exception)
        {
            (long? line, long? position) = (exception.LineNumber + 1, exception.BytePositionInLine + 1);
            string orDeep = reader.CurrentDepth >= MaxDepth - 1 ? $", or nested deeper than {MaxDepth}" : "";
            return RequestFault.Bad($"The body is not JSON{orDeep}: line {line}, byte {position}.");
        }
    }

    /// <summary>Gets the characters of a string token, without a copy if nothing in it is escaped.</summary>
    public static bool TryText(ref Utf8JsonReader reader, ReadOnlyMemory<byte> json, out ReadOnlyMemory<byte> text)
    {
        int start = (int)reader.TokenStartIndex + 1;
        text = json.Slice(start, reader.ValueSpan.Length);
        if (!reader.ValueIsEscaped)
        {
            return true;
        }

        var unescaped = new byte[reader.ValueSpan.Length];
        try
        {
            text = unescaped.AsMemory(0, reader.CopyString(unescaped));
            return true;
        }
        catch (InvalidOperationException)
        {
            // An escape such as \ud800 stands for half a character: valid JSON, but not text.
            return false;
        }
    }
}
