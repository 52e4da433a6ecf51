using Pinyon.TestKit.Hosts;

namespace Pinyon.TestKit.Processes;

/// <summary>A node that runs as a separate process.</summary>
internal sealed class ServerNode(string name, int httpPort, int peerPort, string address = "127.0.0.1")
    : IAsyncDisposable
{
    private RunningProcess[] _processes = [];

    /// <summary>The node's file descriptor limit, or null to inherit the limit of this process.</summary>
    public int? MaxDescriptors { get; init; }

    /// <summary>The host on which the node runs, or null for this machine's own network.</summary>
    public Host? Host { get; init; }

    /// <summary>Additional environment variables, as <c>NAME=VALUE</c>.</summary>
    public string[] Variables { get; set; } = [];

    /// <summary>The control group that limits the node's memory, or null.</summary>
    public MemoryControlGroup? ControlGroup { get; set; }

    /// <summary>The platform on which <see cref="Emulator"/> runs the node, or null for this machine's own.</summary>
    public string? Platform { get; set; }

    /// <summary>The words that start the node on this machine's platform.</summary>
    public IReadOnlyList<string> Program { get; set; } = Command;

    /// <summary>Whether a start waits until the node is ready, or only until it accepts requests.</summary>
    public bool WaitsUntilReady { get; set; } = true;

    public string Name => name;

    public int HttpPort => httpPort;

    public int PeerPort => peerPort;

    public Uri Http { get; } = new($"http://127.0.0.1:{httpPort}/");

    /// <summary>The address at which other members reach the node.</summary>
    public string Peer => $"{address}:{peerPort}";

    /// <summary>The node's entry in a static member list.</summary>
    public string Entry => $"{name}={Peer}";

    public bool IsStarted => _processes.Length > 0;

    public RunningProcess Process => IsStarted ? _processes[^1] : throw new InvalidOperationException("Not started.");

    /// <summary>The process of each start, in order.</summary>
    public IReadOnlyList<RunningProcess> Processes => _processes;

    /// <summary>
    /// The command that starts a node: the program that the build copied next to the tests, or the one in
    /// PINYON_PROGRAM. With that variable, test.sh selects the precompiled server or the native executable.
    /// </summary>
    public static IReadOnlyList<string> Command { get; } = Programs.GetCommand("PINYON_PROGRAM", "pinyon-server.dll");

    public static ServerNode WithFreePorts(string name) => new(name, Ports.Next(), Ports.Next());

    /// <summary>Starts the program with nothing but these flags.</summary>
    public static RunningProcess Run(params IEnumerable<string> flags) => Run([.. Command], flags);

    public Task StartAsync(IEnumerable<ServerNode> members, params IEnumerable<string> flags) =>
        StartAsync(["--static", string.Join(',', members.Select(member => member.Entry)), .. flags]);

    /// <summary>Starts the node with flags that specify its members.</summary>
    public async Task StartAsync(params IEnumerable<string> flags)
    {
        string[] limit = MaxDescriptors is { } most ? ["sh", "-c", $"ulimit -n {most} && exec \"$@\"", "sh"] : [];
        string[] variables = Variables.Length > 0 ? ["env", .. Variables] : [];
        string[] own = ["--name", name, "--http", $"{httpPort}", "--peer-listen", Peer];
        string[] before = [.. Host?.Prefix ?? [], .. ControlGroup?.Prefix ?? [], .. limit, .. variables];
        IReadOnlyList<string> program = Platform is null ? Program : Emulator.GetCommand(Platform, "pinyon-server.dll");
        _processes = [.. _processes, Run([.. before, .. program], [.. own, .. flags])];
        if (Platform is not null) Process.WaitTimeout = Emulator.WaitTimeout;
        await Process.LineAsync(WaitsUntilReady ? "is ready" : "Members: ", TestContext.Current.CancellationToken);
    }

    private static RunningProcess Run(string[] command, IEnumerable<string> flags)
    {
        string[] words = [.. command, .. flags];
        return RunningProcess.Start(words[0], words[1..]);
    }

    public ValueTask DisposeAsync() => IsStarted ? Process.DisposeAsync() : ValueTask.CompletedTask;
}
