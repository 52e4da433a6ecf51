using System.Text;
using System.Text.Json;
using Pinyon.Server.Http.Answers;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Requests;

namespace Pinyon.Server.Http;

/// <summary>
/// The HTTP API that is compatible with LRUcache. <c>POST /</c> stores a JSON object under the value of its <c>key</c>
/// field and echoes the object. <c>GET /?key={key}</c> returns the stored object.
/// </summary>
internal sealed class DocumentsApi(Keyspace keyspace, RequestBodies bodies, LongAnswer longAnswer)
{
    private readonly ValueAnswer _document = new(longAnswer, "text/json", after: [.. "\n"u8]);

    public Task AnswerAsync(HttpContext context) => context.Request.Method switch
    {
        "GET" or "HEAD" => _document.GetAsync(context, keyspace),
        "POST" => PostAsync(context),
        _ => Replies.WrongMethodAsync(context, "GET, HEAD, POST"),
    };

    private async Task PostAsync(HttpContext context)
    {
        using RequestBody body = await bodies.ReadAsync(context);
        if (JsonBody.Read(body.Bytes, ReadKey, out CacheKey key) is { } fault)
        {
            await Replies.FaultAsync(context, fault);
            return;
        }

        ReadOnlyMemory<byte> document = body.Bytes[Ascii.Trim(body.Bytes.Span)];
        await keyspace.SetAsync(key, new CacheValue(document, Keyspace.JsonFlag), context.RequestAborted);
        await _document.SendAsync(context, new CacheEntry { Value = document });
    }

    // Reads the cache key from the document's "key" field. If the field occurs more than once, the last one is used, as
    // in most JSON parsers.
    private static RequestFault? ReadKey(ref Utf8JsonReader reader, ReadOnlyMemory<byte> json, out CacheKey key)
    {
        key = default;
        Utf8JsonReader atKey = default;
        ReadOnlyMemory<byte> text;
        while (reader.Read() && reader.TokenType is JsonTokenType.PropertyName)
        {
            if (!JsonBody.TryText(ref reader, json, out text)) return RequestFault.Bad("A name is not Unicode text.");
            reader.Read();
            if (text.Span.SequenceEqual("key"u8)) atKey = reader;
            reader.Skip();
        }

        return atKey.TokenType is JsonTokenType.String && JsonBody.TryText(ref atKey, json, out text)
            ? KeyPath.ToKey(text, out key)
            : RequestFault.Bad("The object needs a field \"key\" with a string: {\"key\": \"user\", \"id\": 100}.");
    }
}
