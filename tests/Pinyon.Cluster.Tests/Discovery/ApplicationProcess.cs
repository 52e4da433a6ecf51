using Pinyon.Cluster.Tests.Applications;

namespace Pinyon.Cluster.Tests.Discovery;

/// <summary>A web application that embeds a node, and caches the content of one file in <c>HybridCache</c>.</summary>
internal sealed class ApplicationProcess : IAsyncDisposable
{
    private const string Key = "pine";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("pinyon-app-");
    private readonly RestClient _client = new(new Uri($"http://127.0.0.1:{Ports.Next()}"));

    /// <summary>Starts the application, in the Production environment unless the arguments name another one.</summary>
    public ApplicationProcess(params string[] arguments)
    {
        File.WriteAllText(Path.Combine(_folder.FullName, Key), "nut");
        string output = Path.Combine(RunScript.Root, "tests", "Pinyon.SoakApp", "bin", SamplesTests.Configuration);
        Process = RunningProcess.Start("dotnet", [
            Path.Combine(output, "net11.0", "Pinyon.SoakApp.dll"), "--environment=Production",
            $"--urls={_client.Node}", $"--contentRoot={_folder}", $"--Database={_folder}", .. arguments,
        ]);
    }

    public RunningProcess Process { get; }

    public Task ListensAsync() => Process.LineAsync("Application started", TestContext.Current.CancellationToken);

    /// <summary>Returns the status that the readiness probe reports.</summary>
    public async Task<string?> GetStatusAsync() =>
        (await _client.SendAsync("GET /healthz/ready")).Json.GetProperty("status").GetString();

    /// <summary>Reads the file twice, and returns whether the second read was a hit.</summary>
    public async Task<bool> CachesAsync()
    {
        const string Read = $"GET /keys/{Key}?tag=trees";
        (await _client.SendAsync(Read)).Text.ShouldBe("nut");
        RestReply second = await _client.SendAsync(Read);
        second.Text.ShouldBe("nut");
        return second.Status == 200;
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await Process.DisposeAsync();
        _folder.Delete(recursive: true);
    }
}
