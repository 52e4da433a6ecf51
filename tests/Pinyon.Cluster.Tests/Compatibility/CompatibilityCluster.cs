using System.Text;
using System.Text.Json;

namespace Pinyon.Cluster.Tests.Compatibility;

/// <summary>Three nodes that the tests of all compatibility APIs share. Each test uses its own keys.</summary>
public sealed class CompatibilityCluster : IAsyncLifetime
{
    private readonly HttpClient _client = new();

    /// <summary>Keys that the imitated caches lose between their nodes, and other keys that need escaping.</summary>
    public static TheoryData<string> OddKeys => ["a/b", "a+b", "a b", "a%2Fb", "a&key=b?#", "松鸦🐦", "../x"];

    internal LocalCluster Cluster { get; private set; } = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() => Cluster = await LocalCluster.StartAsync(
        "--demo", "--api-group", "default", "--geecache-path", "/my/gee", "--basepath", "/py/", "--memory", "64MB",
        "--max-body", "1MB");

    public ValueTask DisposeAsync()
    {
        _client.Dispose();
        return Cluster.DisposeAsync();
    }

    /// <summary>Sends a request such as "GET /pine" exactly as it is written.</summary>
    internal static async Task<HttpReply> RequestAsync(
        HttpClient client, ServerNode node, string line, string? body = null)
    {
        string[] words = line.Split(' ');
        var asWritten = new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true };
        using var request = new HttpRequestMessage(
            new HttpMethod(words[0]), new Uri(node.Http + words[1][1..], asWritten));
        if (body is not null) request.Content = new StringContent(body, null, "application/x-www-form-urlencoded");
        using HttpResponseMessage answer = await client.SendAsync(request, Cancellation);
        string text = Encoding.UTF8.GetString(await answer.Content.ReadAsByteArrayAsync(Cancellation));
        return new HttpReply((int)answer.StatusCode, text, $"{answer.Content.Headers.ContentType}");
    }

    /// <summary>Sends the request to every node, checks that the responses agree, and returns the response.</summary>
    internal async Task<HttpReply> RequestAllAsync(string line, string? body = null) =>
        (await Task.WhenAll(Cluster.Nodes.Select(node => RequestAsync(_client, node, line, body))))
            .Distinct().ShouldHaveSingleItem(line);

    internal Task<HttpReply> RequestAsync(string line, string? body = null) =>
        RequestAsync(_client, Cluster.Nodes[0], line, body);

    internal async Task SetAsync(string key, string value) =>
        (await RequestAsync("POST /sdcs", JsonSerializer.Serialize(new Dictionary<string, string> { [key] = value })))
            .Status.ShouldBe(200);
}
