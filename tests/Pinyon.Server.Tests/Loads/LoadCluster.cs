using System.Collections.Concurrent;
using Grpc.Net.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.Server.Configuration;
using Pinyon.Server.Tests.Configuration;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;
using Pinyon.V1;

namespace Pinyon.Server.Tests.Loads;

/// <summary>
/// Two servers in the test process, whose groups load from scripts. Clients use the first server, and every scripted
/// key belongs to the second, so that each answer crosses the peer protocol.
/// </summary>
public sealed class LoadCluster : IAsyncLifetime
{
    /// <summary>A group with an hour of stale-if-error. It is Redis database 1.</summary>
    public const string Group = "loaded";

    /// <summary>A group whose values are due for a refresh after a millisecond. It is Redis database 2.</summary>
    public const string RefreshedGroup = "refreshed";

    private readonly ConcurrentDictionary<string, Func<LoadContext, Task<LoadResult>>> _scripts = [];
    private readonly TestMachine _machine = new();
    private readonly int _httpPort = Ports.Next();
    private readonly int _grpcPort = Ports.Next();
    private WebApplication[] _servers = [];
    private int _keys;

    public int RespPort { get; } = Ports.Next();

    public PinyonNode Node => _servers[0].Services.GetRequiredService<PinyonNode>();

    internal RestClient Rest => field ??= new RestClient(new Uri($"http://127.0.0.1:{_httpPort}"));

    internal Cache.CacheClient Grpc => new(Channel);

    private GrpcChannel Channel => field ??= GrpcChannel.ForAddress($"http://127.0.0.1:{_grpcPort}");

    /// <summary>Returns a new key, whose loads run a script.</summary>
    public string AddKey(Func<LoadContext, Task<LoadResult>> script)
    {
        string key;
        do key = $"key-{Interlocked.Increment(ref _keys)}";
        while (Node.GetGroup(Group).GetOwner(key).Name is not "b");
        _scripts[key] = script;
        return key;
    }

    /// <summary>Returns a new key, whose loads return the results in turn, and then repeat the last one.</summary>
    public string AddKey(params LoadResult[] results)
    {
        int loads = 0;
        return AddKey(_ => Task.FromResult(results[Math.Min(Interlocked.Increment(ref loads), results.Length) - 1]));
    }

    public async ValueTask InitializeAsync()
    {
        int[] peerPorts = [Ports.Next(), Ports.Next()];
        string members = $"a=127.0.0.1:{peerPorts[0]},b=127.0.0.1:{peerPorts[1]}";
        _servers =
        [
            Build("a", peerPorts[0], "--http", $"{_httpPort}", "--grpc", $"{_grpcPort}", "--resp", $"{RespPort}"),
            Build("b", peerPorts[1], "--http", $"{Ports.Next()}"),
        ];
        await Task.WhenAll(_servers.Select(server => server.StartAsync(TestContext.Current.CancellationToken)));
        await Wait.UntilAsync(() => _servers.All(server =>
            server.Services.GetRequiredService<PinyonNode>().Api.Health.HasFinishedJoining()));

        WebApplication Build(string name, int peerPort, params string[] ports)
        {
            ServerOptions options = _machine.OptionsOf(
            [
                "--name", name, "--static", members, "--peer-listen", $"{peerPort}", "--memory", "128MB",
                "--log-level", "error", "--groups", $"{Group};db=1;stale-if-error=1h,{RefreshedGroup};db=2", .. ports,
            ]);
            foreach (GroupOptions group in options.Node.Groups.Where(group => group.Name is Group or RefreshedGroup))
            {
                group.Loader = (key, context, _) => new(_scripts[key.ToString()](context));
                if (group.Name is RefreshedGroup) group.RefreshAfter = TimeSpan.FromMilliseconds(1);
            }

            return ServerHost.Build(options);
        }
    }

    public async ValueTask DisposeAsync()
    {
        Rest.Dispose();
        Channel.Dispose();
        foreach (WebApplication server in _servers) await server.DisposeAsync();
        _machine.Dispose();
    }
}
