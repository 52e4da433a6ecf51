using System.Net;
using System.Text.Json;

namespace Pinyon.Cluster.Tests.Soak;

/// <summary>One server or application process of a soak test, with an HTTP client for its public API.</summary>
internal sealed class SoakNode(PlannedNode plan, int httpPort, int peerPort) : IAsyncDisposable
{
    private readonly ServerNode _server = new(plan.Name, httpPort, peerPort);

    private readonly HttpClient _client = new()
    {
        BaseAddress = new Uri($"http://127.0.0.1:{httpPort}/"),
        Timeout = TimeSpan.FromSeconds(10),
    };

    private RunningProcess? _application;

    public PlannedNode Plan => plan;

    public string Peer => _server.Peer;

    public RunningProcess Process => _application ?? _server.Process;

    public string Output => _application is not null || _server.IsStarted ? Process.Output : "";

    /// <summary>The private memory of the process in bytes, or 0 if the process is not running.</summary>
    public long MemoryBytes
    {
        get
        {
            try
            {
                return _server.IsStarted ? Process.PrivateMemory() : 0;
            }
            catch (IOException)
            {
                return 0;
            }
        }
    }

    public Task StartAsync(string seeds, Origin origin) => _server.StartAsync(
    [
        "--cluster", plan.Cluster.Name, "--join", seeds, "--zone", plan.Zone,
        "--memory", $"{SoakReport.BudgetBytes}B", .. plan.Release.ToFlags(origin.Address + plan.Cluster.Label),
    ]);

    /// <summary>Starts an application that embeds the node, instead of a server.</summary>
    public void StartApplication(string program, string seeds, string database) => _application = RunningProcess.Start(
        "dotnet", program, $"--urls={_server.Http}", $"--contentRoot={Path.GetDirectoryName(program)}",
        $"--Database={database}", $"--Pinyon:ClusterName={plan.Cluster.Name}", $"--Pinyon:Name={plan.Name}",
        $"--Pinyon:PeerEndpoint={Peer}", $"--Pinyon:Seeds={seeds}");

    /// <summary>Returns the result of the readiness probe.</summary>
    public async Task<bool> IsReadyAsync()
    {
        try
        {
            using HttpResponseMessage response = await _client.GetAsync("healthz/ready");
            return response.IsSuccessStatusCode;
        }
        catch (Exception exception) when (exception is HttpRequestException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>Returns the number of members that the node sees, and the checksum of its ring.</summary>
    public async Task<(int Members, string? Ring)> GetViewAsync()
    {
        JsonElement health = await GetJsonAsync("healthz");
        return (health.GetProperty("members").GetInt32(), health.GetProperty("ring").GetString());
    }

    /// <summary>Returns the fraction of the memory budget that is in use.</summary>
    public async Task<double> GetFillAsync()
    {
        JsonElement groups = (await GetJsonAsync("statz")).GetProperty("groups");
        long bytes = groups.EnumerateObject()
            .Sum(group => group.Value.GetProperty("store").GetProperty("bytes").GetInt64());
        return (double)bytes / SoakReport.BudgetBytes;
    }

    /// <summary>Returns a key's value, or null for a miss.</summary>
    public async Task<string?> GetAsync(SoakKey key)
    {
        using HttpResponseMessage response = await _client.GetAsync($"_geecache/{key}");
        string body = await response.Content.ReadAsStringAsync();

        // An unknown group has status 404 too, but is a failure.
        bool isMiss = response.StatusCode == HttpStatusCode.NotFound
            && body.StartsWith($"{key.Name} not exist", StringComparison.Ordinal);
        if (isMiss) return null;

        await ThrowIfFailedAsync(response);
        return body;
    }

    /// <summary>Stores a value, or deletes the key if the value is null.</summary>
    public async Task WriteAsync(SoakKey key, string? value)
    {
        using HttpResponseMessage response = await ((key.Group, value) switch
        {
            (Release.DefaultGroup, null) => _client.DeleteAsync(key.Name),
            (Release.DefaultGroup, _) => _client.PostAsync("", new StringContent($$"""{"{{key.Name}}":"{{value}}"}""")),
            (_, null) => _client.PostAsync($"api/set?key={key.Name}&value=&expire=0", content: null),
            _ => _client.PostAsync($"api/set?key={key.Name}&value={value}&expire=60", content: null),
        });
        await ThrowIfFailedAsync(response);
    }

    /// <summary>Sends a request. A relative path is below the REST API's <c>/v1/groups/</c>.</summary>
    public async Task<(HttpStatusCode Status, string Body)> SendAsync(HttpMethod method, string path)
    {
        using var request = new HttpRequestMessage(method, path.StartsWith('/') ? path : $"v1/groups/{path}");
        if (method == HttpMethod.Put) request.Content = new ByteArrayContent(new byte[500]);
        using HttpResponseMessage response = await _client.SendAsync(request);
        return (response.StatusCode, await response.Content.ReadAsStringAsync());
    }

    public ValueTask DisposeAsync()
    {
        _client.Dispose();
        return _application?.DisposeAsync() ?? _server.DisposeAsync();
    }

    private static async Task ThrowIfFailedAsync(HttpResponseMessage response)
    {
        if (response.IsSuccessStatusCode) return;
        throw new HttpRequestException($"{(int)response.StatusCode} {await response.Content.ReadAsStringAsync()}");
    }

    private async Task<JsonElement> GetJsonAsync(string path) =>
        JsonSerializer.Deserialize<JsonElement>(await _client.GetStringAsync(path));
}
