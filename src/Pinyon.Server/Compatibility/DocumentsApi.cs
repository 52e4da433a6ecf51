using System.Text;
using System.Text.Json;
using Pinyon.Server.Http;
using Pinyon.Server.Http.Limits;
using Pinyon.Server.Http.Requests;
using Pinyon.Server.Http.Responses;

namespace Pinyon.Server.Compatibility;

/// <summary>
/// An HTTP API for clients of LRUcache, another cache server. <c>POST /</c> stores a JSON object under the value of its
/// <c>key</c> field and echoes the object. <c>GET /?key={key}</c> returns the stored object.
/// </summary>
internal sealed class DocumentsApi(ServedGroup group, RequestBodyReader bodies, StreamingResponse streaming)
{
    private readonly ValueResponder _document = new(streaming, "text/json", suffix: [.. "\n"u8]);

    public Task HandleAsync(HttpContext context) => context.Request.Method switch
    {
        "GET" or "HEAD" => _document.GetAsync(context, group),
        "POST" => PostAsync(context),
        _ => HttpResponses.WriteMethodNotAllowedAsync(context, "GET, HEAD, POST"),
    };

    private async Task PostAsync(HttpContext context)
    {
        using RequestBody body = await bodies.ReadAsync(context);
        if (IoThreadLimits.MustLeaveToParse(body.Bytes.Length)) await IoThread.LeaveAsync();
        ReadOnlyMemory<byte> json = JsonBody.GetText(body.Bytes);
        if (JsonBodyParser.Read(json, ReadKey, out CacheKey key) is { } error)
        {
            await HttpResponses.WriteErrorAsync(context, error);
            return;
        }

        ReadOnlyMemory<byte> document = json[Ascii.Trim(json.Span)];
        await group.SetAsync(key, new CacheValue(document, ServedGroup.JsonFlag), context.RequestAborted);
        await _document.SendAsync(context, document);
        body.Recycle();
    }

    // Reads the cache key from the document's "key" field. If the field occurs more than once, the last one is used, as
    // in most JSON parsers.
    private static RequestError? ReadKey(ref Utf8JsonReader reader, ReadOnlyMemory<byte> json, out CacheKey key)
    {
        key = default;
        Utf8JsonReader keyReader = default;
        ReadOnlyMemory<byte> text;
        while (reader.Read() && reader.TokenType is JsonTokenType.PropertyName)
        {
            if (!JsonBodyParser.TryGetText(ref reader, json, out text))
            {
                return RequestError.BadRequest("A name is not Unicode text.");
            }

            reader.Read();
            if (text.Span.SequenceEqual("key"u8)) keyReader = reader;
            reader.Skip();
        }

        return keyReader.TokenType is JsonTokenType.String && JsonBodyParser.TryGetText(ref keyReader, json, out text)
            ? KeyPathParser.CreateKey(text, out key)
            : RequestError.BadRequest(
                "The object needs a field \"key\" with a string: {\"key\": \"user\", \"id\": 100}.");
    }
}
