using System.Net;
using System.Net.Http.Headers;

namespace Pinyon.Cluster.Tests;

/// <summary>A node whose clients need tokens.</summary>
[Trait("Program", "native")]
public sealed class TokenTests : IAsyncLifetime
{
    private static readonly (string Method, string Path, string? Right)[] Requests =
    [
        ("GET", "key", "read"),
        ("HEAD", "key", "read"),
        ("GET", "sdcs/key", "read"),
        ("GET", "_geecache/default/key", "read"),
        ("GET", "api?key=key", "read"),
        ("GET", "cache/default/key", "read"),
        ("GET", "documents?key=key", "read"),
        ("GET", "api/get?key=key", "read"),
        ("POST", "api/set?key=key&expire=1", "write"),
        ("POST", "spring/api/set?key=key&expire=1", "write"),
        ("POST", "setpeer?peer=node1", "write"),
        ("POST", "documents", "write"),
        ("POST", "", "write"),
        ("POST", "sdcs/", "write"),
        ("PUT", "key", "write"),
        ("DELETE", "key", "write"),
        ("DELETE", "_geecache/default/key", "write"),
        ("GET", "statz", "admin"),
        ("GET", "v1/analysis", "admin"),
        ("GET", "leavez", "admin"), // rejected, because the method is not POST
        ("GET", "healthz", null),
        ("GET", "healthz/live", null),
        ("GET", "ui/", null),
        ("GET", "ui/api/state", "admin"),
        ("GET", "ui/api/analysis", "admin"),
        ("GET", "v1/groups/default/explain/key", "admin"),
        ("GET", "v1/groups/default/keys/key", "read"),
        ("PUT", "v1/groups/default/keys/other", "write"),
        ("GET", "metrics", "admin"),
    ];

    private readonly string _file = Path.GetTempFileName();
    private readonly Dictionary<string, string> _tokens = [];
    private readonly HttpClient _client = new();
    private readonly ServerNode _node = ServerNode.WithFreePorts("node1");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        foreach (string right in (string[])["read", "write", "admin"])
        {
            await using var made = ServerNode.Run("--new-token", $"of-{right}:{right}");
            (await made.ExitAsync(Cancellation)).ShouldBe(0, made.Output);
            string[] lines = made.Output.Split('\n');
            _tokens[right] = lines.Single(line => line.StartsWith("  ", StringComparison.Ordinal)).Trim();
            string line = lines.Single(line => line.StartsWith($"of-{right} {right} ", StringComparison.Ordinal));
            await File.AppendAllLinesAsync(_file, [line], Cancellation);
        }

        await _node.StartAsync("--tokens", _file, "--insecure-peers", "--log-level", "trace");
    }

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _client.Dispose();
        File.Delete(_file);
    }

    [Fact]
    public async Task Every_HTTP_route_requires_the_matching_permission()
    {
        foreach ((string method, string path, string? right) in Requests)
        {
            HttpResponseMessage anonymous = await AskAsync(method, path, token: null);
            HttpResponseMessage wrong = await AskAsync(method, path, "0123");
            HttpStatusCode expected = right is null ? HttpStatusCode.OK : HttpStatusCode.Unauthorized;
            (anonymous.StatusCode, wrong.StatusCode).ShouldBe((expected, expected), $"{method} /{path}");
            $"{anonymous.Headers.WwwAuthenticate}".ShouldBe(right is null ? "" : "Bearer");
            foreach ((string held, string token) in _tokens)
            {
                HttpResponseMessage answer = await AskAsync(method, path, token);
                bool isAllowed = right is null || right == held;
                (answer.StatusCode != HttpStatusCode.Forbidden).ShouldBe(isAllowed, $"{method} /{path} with {held}");
                answer.StatusCode.ShouldNotBe(HttpStatusCode.Unauthorized);
            }
        }

        string output = _node.Process.Output;
        _tokens.Values.ShouldAllBe(token => !output.Contains(token));
        string[] hashes = [.. File.ReadLines(_file).Select(line => line.Split(' ')[2])];
        hashes.ShouldAllBe(hash => !output.Contains(hash));
    }

    [Fact]
    public async Task The_health_endpoint_returns_only_the_status_without_an_admin_token()
    {
        (await TextAsync(token: null)).ShouldBe("{\"status\":\"ready\"}\n");
        (await TextAsync(_tokens["read"])).ShouldBe("{\"status\":\"ready\"}\n");
        (await TextAsync(_tokens["admin"])).ShouldContain("\"name\":\"node1\"");

        async Task<string> TextAsync(string? token) =>
            await (await AskAsync("GET", "healthz", token)).Content.ReadAsStringAsync(Cancellation);
    }

    [Fact]
    public async Task A_token_removed_from_the_file_is_refused_without_a_restart()
    {
        (await AskAsync("GET", "key", _tokens["read"])).StatusCode.ShouldBe(HttpStatusCode.NotFound);

        await File.WriteAllTextAsync(_file, "", Cancellation);
        await _node.Process.LineAsync("Reloaded the changed credential files", Cancellation);

        (await AskAsync("GET", "key", _tokens["read"])).StatusCode.ShouldBe(HttpStatusCode.Unauthorized);
    }

    private async Task<HttpResponseMessage> AskAsync(string method, string path, string? token)
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), new Uri(_node.Http, path));
        if (token is not null) request.Headers.Authorization = new AuthenticationHeaderValue("Bearer", token);
        if (method == "POST") request.Content = new StringContent("""{"other": 1}""");
        return await _client.SendAsync(request, Cancellation);
    }
}
