namespace Pinyon.Stress.Tests.Typed;

/// <summary>The process of one <see cref="RowApplication"/>, and its HTTP client.</summary>
/// <param name="name">The instance's name as a member.</param>
internal sealed class RowInstance(string name) : IAsyncDisposable
{
    private readonly HttpClient _client = new() { BaseAddress = new Uri($"http://127.0.0.1:{Ports.Next()}") };
    private RunningProcess? _process;

    /// <summary>Increases when a failure begins and when it ends, so it is odd during one.</summary>
    private int _failureEdges;

    public string Name => name;

    /// <summary>The setting that makes this instance a member.</summary>
    public string MemberSetting { get; } = $"--Pinyon:Members:{name}=127.0.0.1:{Ports.Next()}";

    public int ProcessId => _process!.Id;

    public string Output => _process?.Output ?? "";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>Starts the process, in place of any earlier one.</summary>
    public async Task StartAsync(string[] settings)
    {
        if (_process is not null) await _process.DisposeAsync();
        _process = Program.Start(
            "DOTNET_NOLOGO=1",
            [RowApplication.Command, $"--urls={_client.BaseAddress}", $"--Pinyon:Name={name}", .. settings]);
        await _process.LineAsync("Application started", Token);
    }

    /// <summary>Lets the calls of this instance fail until the result is invoked.</summary>
    public Action AllowErrors()
    {
        Interlocked.Increment(ref _failureEdges);
        return () => Interlocked.Increment(ref _failureEdges);
    }

    public async Task<InstanceState> GetStateAsync() =>
        (await _client.GetFromJsonAsync<InstanceState>("/state", Token))!;

    /// <summary>Returns the rows that a route has read, or null after an allowed error.</summary>
    public async Task<Row?[]?> TryReadAsync(string route, int[] ids)
    {
        using HttpResponseMessage? reply = await TrySendAsync(HttpMethod.Get, $"{route}?id={string.Join("&id=", ids)}");
        return reply is null ? null : await reply.Content.ReadFromJsonAsync<Row?[]>(Token);
    }

    /// <summary>Returns true if a write was acknowledged, and false after an allowed error.</summary>
    public async Task<bool> TryWriteAsync(string path)
    {
        using HttpResponseMessage? reply = await TrySendAsync(HttpMethod.Post, path);
        return reply is not null;
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        if (_process is not null) await _process.DisposeAsync();
    }

    // By the guarantee "Failover", only the calls of the failed instance itself may fail. By "Every call ends", they
    // must not reach the client's timeout.
    private async Task<HttpResponseMessage?> TrySendAsync(HttpMethod method, string path)
    {
        int edges = Volatile.Read(ref _failureEdges);
        try
        {
            using var request = new HttpRequestMessage(method, path);
            HttpResponseMessage reply = await _client.SendAsync(request, Token);
            if (reply.IsSuccessStatusCode) return reply;

            using (reply)
            {
                string error = await reply.Content.ReadAsStringAsync(Token);
                if (HasFailedMeanwhile() && error.Contains(nameof(CacheException))) return null;
                throw new InvalidOperationException($"{path} has failed at {name}: {error}");
            }
        }
        catch (HttpRequestException) when (HasFailedMeanwhile())
        {
            return null;
        }

        bool HasFailedMeanwhile() => int.IsOddInteger(edges) || Volatile.Read(ref _failureEdges) != edges;
    }
}
