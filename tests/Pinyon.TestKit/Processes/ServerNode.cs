using Pinyon.TestKit.Hosts;

namespace Pinyon.TestKit.Processes;

/// <summary>A node in a process of its own.</summary>
internal sealed class ServerNode(string name, int httpPort, int peerPort, string address = "127.0.0.1")
    : IAsyncDisposable
{
    private RunningProcess? _process;

    /// <summary>How many files and sockets it may have open; null: as many as this process.</summary>
    public int? MaxDescriptors { get; init; }

    /// <summary>Where it runs; null: on this machine.</summary>
    public Host? Host { get; init; }

    /// <summary>Additions to its environment, as <c>NAME=VALUE</c>.</summary>
    public string[] Variables { get; set; } = [];

    public string Name => name;

    public int HttpPort => httpPort;

    public int PeerPort => peerPort;

    public Uri Http { get; } = new($"http://127.0.0.1:{httpPort}/");

    /// <summary>Where other members reach it.</summary>
    public string Peer => $"{address}:{peerPort}";

    /// <summary>Its entry in a static list.</summary>
    public string Entry => $"{name}={Peer}";

    public bool IsStarted => _process is not null;

    public RunningProcess Process => _process ?? throw new InvalidOperationException("Not started.");

    /// <summary>What starts a node: the program that the build put beside this test, or the one that PINYON_PROGRAM
    /// names. That is how <c>./test.sh all</c> tests the native executable.</summary>
    public static IReadOnlyList<string> Command { get; } =
        Environment.GetEnvironmentVariable("PINYON_PROGRAM") is { Length: > 0 } program
            ? [program]
            : ["dotnet", Path.Combine(AppContext.BaseDirectory, "pinyon-server.dll")];

    public static ServerNode WithFreePorts(string name) => new(name, Ports.Next(), Ports.Next());

    /// <summary>Starts the program with nothing but these flags.</summary>
    public static RunningProcess Run(params IEnumerable<string> flags) => Run([], flags);

    public Task StartAsync(IEnumerable<ServerNode> members, params IEnumerable<string> flags) =>
        StartAsync(["--static", string.Join(',', members.Select(member => member.Entry)), .. flags]);

    /// <summary>Starts it with members that the flags name.</summary>
    public async Task StartAsync(params IEnumerable<string> flags)
    {
        string[] limit = MaxDescriptors is { } most ? ["sh", "-c", $"ulimit -n {most} && exec \"$@\"", "sh"] : [];
        string[] variables = Variables.Length > 0 ? ["env", .. Variables] : [];
        string[] own = ["--name", name, "--http", $"{httpPort}", "--peer-listen", Peer];
        _process = Run([.. Host?.Prefix ?? [], .. limit, .. variables], [.. own, .. flags]);
        await _process.LineAsync("is ready", TestContext.Current.CancellationToken);
    }

    private static RunningProcess Run(string[] before, IEnumerable<string> flags)
    {
        string[] words = [.. before, .. Command, .. flags];
        return RunningProcess.Start(words[0], words[1..]);
    }

    public ValueTask DisposeAsync() => _process?.DisposeAsync() ?? ValueTask.CompletedTask;
}
