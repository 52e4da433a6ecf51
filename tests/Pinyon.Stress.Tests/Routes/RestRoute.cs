using System.Net;
using System.Text.Json;

namespace Pinyon.Stress.Tests.Routes;

/// <summary>Calls the REST API for one key, or for a batch. A cancelled call closes its connection.</summary>
internal sealed class RestRoute(string name, HttpClient[] clients, TrackedKey[] keys) : Route(name, keys)
{
    private const string Group = $"/v1/groups/{StressCluster.PlainGroup}";

    public override int NodeCount => clients.Length;

    public override async ValueTask<ReadOnlyMemory<byte>?[]> GetAsync(Call call)
    {
        if (MaxKeys == 1) return [ToValue(await SendAsync(call, HttpMethod.Get, $"keys/{call.Key.Name}"))];

        JsonElement[] results = await SendBatchAsync(call, "get", new { keys = call.Keys.Select(key => key.Name) });
        return [.. results.Select(static result =>
            ToValue(result.TryGetProperty("value", out JsonElement value) ? value.GetBytesFromBase64() : null))];
    }

    public override async ValueTask SetAsync(Call call)
    {
        if (MaxKeys == 1)
        {
            using var value = new ByteArrayContent(call.Key.CreateValue());
            await SendAsync(call, HttpMethod.Put, $"keys/{call.Key.Name}", value);
            return;
        }

        var entries = call.Keys.Select(static key => new { key = key.Name, value = key.CreateValue() }).ToArray();
        await SendBatchAsync(call, "set", new { entries });
    }

    private async ValueTask<JsonElement[]> SendBatchAsync(Call call, string operation, object body)
    {
        byte[]? reply = await SendAsync(call, HttpMethod.Post, $"batch/{operation}", JsonContent.Create(body));
        JsonElement[] results = [.. JsonElement.Parse(reply).GetProperty("results").EnumerateArray()];
        foreach (JsonElement result in results)
        {
            if (result.TryGetProperty("error", out JsonElement error)) throw new ErrorReplyException(error);
        }

        return results;
    }

    // Returns the body of the response, or null if the key is missing.
    private async ValueTask<byte[]?> SendAsync(Call call, HttpMethod method, string path, HttpContent? content = null)
    {
        using var request = new HttpRequestMessage(method, $"{Group}/{path}") { Content = content };
        using HttpResponseMessage response =
            await call.WaitAsync(new ValueTask<HttpResponseMessage>(clients[call.Node].SendAsync(request, call.Token)));
        byte[] body = await response.Content.ReadAsByteArrayAsync(CancellationToken.None);
        if (response.IsSuccessStatusCode) return body;
        if (response.StatusCode is HttpStatusCode.NotFound) return null;
        throw new ErrorReplyException(JsonElement.Parse(body));
    }
}

/// <summary>The error with which a server has answered a request, or one key of a batch.</summary>
internal sealed class ErrorReplyException(string code, string message) : Exception(message)
{
    public ErrorReplyException(JsonElement error)
        : this(error.GetProperty("code").GetString()!, error.GetRawText())
    {
    }

    public string Code => code;
}
