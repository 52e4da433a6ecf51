using System.Net;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Pinyon.Server;
using Pinyon.Server.Configuration;

namespace Pinyon.Stress.Tests;

/// <summary>Downloads files from three full servers, while the files change and their clients leave.</summary>
public sealed class ChangingFilesTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const int FileCount = 12;
    private const int Readers = 12;

    private readonly List<(WebApplication App, Uri Keys)> _servers = [];
    private readonly HttpClient _client = new(new SocketsHttpHandler { MaxResponseDrainSize = 0 });
    private readonly ClusterLog _log = new();
    private int _completed;
    private int _aborted;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IEnumerable<PinyonNode> Nodes =>
        _servers.Select(server => server.App.Services.GetRequiredService<PinyonNode>());

    [Fact]
    public async Task Every_response_has_the_bytes_of_one_version_and_nothing_stays_reserved()
    {
        await using FileOrigin origin = await FileOrigin.StartAsync();
        for (int i = 0; i < FileCount; i++) origin.Files[$"{i}"] = CreateFile(version: 1);
        await StartServersAsync(origin);

        // The test runs until it has seen enough of both outcomes, however fast the machine is.
        int goal = Tier.Size(usual: 10, full: 100);
        Task[] readers = [.. Enumerable.Range(0, Readers).Select(seed => ReadAsync(new Random(seed), IsDone))];
        var random = new Random(Readers);
        while (!Array.Exists(readers, reader => reader.IsCompleted))
        {
            string key = $"{random.Next(FileCount)}";
            origin.Files[key] = CreateFile((ushort)(origin.Files[key].Version + 1));
            if (random.Next(3) == 0) await _client.DeleteAsync(new Uri(_servers[0].Keys, key), Token);
            await Task.Delay(TimeSpan.FromMilliseconds(50), TimeProvider.System, Token);
        }

        await Task.WhenAll(readers);
        output.WriteLine($"{_completed} complete and {_aborted} aborted responses, {origin.Requests.Count} loads");
        await Wait.UntilAsync(() => !Nodes.SelectMany(StressCluster.FindLeaks).Any());
        _log.Errors.ShouldBeEmpty();

        bool IsDone() => Volatile.Read(ref _aborted) >= goal && Volatile.Read(ref _completed) >= 10 * goal;
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        foreach ((WebApplication app, _) in _servers) await app.DisposeAsync();
        _log.Dispose();
    }

    // The length tells a reader which version it has got.
    private static VerifiedFile CreateFile(ushort version) => new((6 << 20) + version, version);

    private async Task ReadAsync(Random random, Func<bool> isDone)
    {
        await Task.Yield();
        while (!isDone())
        {
            long start = random.Next(2) * random.Next(6 << 20);
            var url = new Uri(_servers[random.Next(_servers.Count)].Keys, $"{random.Next(FileCount)}");
            using var request = new HttpRequestMessage(HttpMethod.Get, url) { Headers = { Range = new(start, null) } };
            try
            {
                using HttpResponseMessage response =
                    await _client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Token);
                if (response.StatusCode is not HttpStatusCode.PartialContent)
                {
                    (await response.Content.ReadAsStringAsync(Token)).ShouldContain("has changed at the origin");
                    continue;
                }

                VerifiedFile file = CreateFile((ushort)response.Content.Headers.ContentRange!.Length!.Value);
                long wanted = random.Next(4) == 0 ? random.Next(1 << 20) : file.Length;
                long end = await file.VerifyAsync(await response.Content.ReadAsStreamAsync(Token), start, wanted);
                if (end == file.Length) Interlocked.Increment(ref _completed);
                else if (end < start + wanted) Interlocked.Increment(ref _aborted);
            }
            catch (HttpRequestException)
            {
                // An abort can overtake the response's head.
            }
        }
    }

    private async Task StartServersAsync(FileOrigin origin)
    {
        int[] peers = [Ports.Next(), Ports.Next(), Ports.Next()];
        string members = string.Join(',', peers.Select(port => $"n{port}=127.0.0.1:{port}"));
        foreach (int peer in peers)
        {
            int http = Ports.Next();
            string[] flags =
            [
                "--name", $"n{peer}", "--static", members, "--peer-listen", $"{peer}", "--http", $"{http}",
                "--memory", "16MB", "--request-timeout", "30s", "--log-level", "error",
                "--groups", $"files={origin.Address}/{{key}};slice-threshold=1MB;ttl=2s;load-timeout=1m",
            ];
            ConfigurationResult configuration = ServerOptionsReader.Read(ConfigurationInput.FromProcess(flags));
            WebApplication app = ServerHost.Build(configuration.Options!);
            app.Services.GetRequiredService<ILoggerFactory>().AddProvider(_log);
            _servers.Add((app, new Uri($"http://127.0.0.1:{http}/v1/groups/files/keys/")));
        }

        await Task.WhenAll(_servers.Select(server => server.App.StartAsync(Token)));
        await Wait.UntilAsync(() => Nodes.All(node => node.Api.Health.HasFinishedJoining()));
    }
}
