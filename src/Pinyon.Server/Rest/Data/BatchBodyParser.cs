using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using System.Text.Unicode;
using Pinyon.Server.Api;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Rest.Data;

/// <summary>Parses the JSON body of a batch request, which is an object with one list of items.</summary>
internal static class BatchBodyParser
{
    /// <summary>The limit on JSON tokens for each key of a full batch. A valid entry has at most 40.</summary>
    private const int MaxTokensPerKey = 64;

    /// <summary>The nesting depth of a list's items: inside the body's object, and inside the list.</summary>
    private const int ItemDepth = 2;

    /// <summary>
    /// Counts the items of a batch without allocating them. Call this first: deserializing an oversized batch would
    /// take many times the memory of its body.
    /// </summary>
    /// <exception cref="ApiException">The body is not JSON, or the batch is too large.</exception>
    public static int CountItems(ReadOnlyMemory<byte> body)
    {
        ReadOnlySpan<byte> json = JsonBody.GetText(body).Span;
        if (!Utf8.IsValid(json)) throw ApiException.Invalid(JsonBody.NotUtf8Message);

        int items = 0;
        int tokens = 0;
        var reader = new Utf8JsonReader(json);
        try
        {
            for (; reader.Read(); tokens++)
            {
                bool isEnd = reader.TokenType is JsonTokenType.EndObject or JsonTokenType.EndArray;
                if (reader.CurrentDepth == ItemDepth && !isEnd) items++;
            }
        }
        catch (JsonException exception)
        {
            throw ApiException.Invalid(
                $"The body is not JSON: line {exception.LineNumber + 1}, byte {exception.BytePositionInLine + 1}.");
        }

        ApiArguments.BatchSize(items);
        return tokens <= ApiArguments.MaxBatchKeys * MaxTokensPerKey
            ? items
            : throw new ApiException(ApiError.TooLarge, "The batch has more fields or tags than its entries may have.");
    }

    /// <summary>Deserializes a body that <see cref="CountItems"/> has accepted.</summary>
    /// <param name="body">The request body.</param>
    /// <param name="type">The type of the request.</param>
    /// <param name="example">A valid body, for the error message.</param>
    /// <exception cref="ApiException">The body does not have the form of the request.</exception>
    public static T Parse<T>(ReadOnlyMemory<byte> body, JsonTypeInfo<T> type, string example)
    {
        try
        {
            return JsonSerializer.Deserialize(JsonBody.GetText(body).Span, type) ?? throw new JsonException();
        }
        catch (JsonException exception)
        {
            throw ApiException.Invalid(
                $"The body is invalid at {exception.Path ?? "$"}: a field is unknown, repeated or missing, has the "
                    + $"wrong type, or is not base64. A valid body is {example}.");
        }
    }
}
