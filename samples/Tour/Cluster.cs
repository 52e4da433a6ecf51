using System.Net;
using System.Net.Sockets;
using System.Text.Json.Nodes;

namespace Tour;

/// <summary>Starts and kills the tour's nodes, numbered from 1, and prints the equivalent shell commands.</summary>
internal sealed class Cluster(Screen screen, string origin, CancellationToken stop) : IDisposable
{
    private const string SharedFlags = "--peer-transport grpc --replicas 1 --memory 64MB --request-timeout 30s";
    private const int PeerPortOffset = 10;
    private const int PortsPerCluster = 20;

    private static readonly TimeSpan JoinTimeout = TimeSpan.FromMinutes(3);

    private readonly Dictionary<int, ServerProcess> _nodes = [];
    private readonly TcpListener _portReservation = ReservePorts();

    private readonly string[] _groups =
    [
        "default;near-cache-min-reads=10",
        $"slow=http://{origin}/reports/{{key}}",
        "tiny;max-entries=3;eviction=lru;replicas=0",
    ];

    private int BasePort => ((IPEndPoint)_portReservation.LocalEndpoint).Port;

    /// <summary>Returns the host and HTTP port of a node.</summary>
    public string GetAddress(int node) => $"127.0.0.1:{BasePort + node}";

    /// <summary>Prints the shell function <c>server</c>, which has the flags that all nodes share.</summary>
    public void ShowServerFunction()
    {
        screen.ShowCommand($"groups='{_groups[0]}'");
        foreach (string group in _groups[1..]) screen.ShowCommand($"groups+=',{group}'");
        string program = Screen.Quote(Path.GetRelativePath(".", ServerProcess.ProgramPath));
        screen.ShowCommand("server() { dotnet", program, SharedFlags, """--demo --groups "$groups" "$@"; }""");
    }

    /// <summary>Starts nodes, and waits until they have joined and all entries have their replicas.</summary>
    public async Task AddAsync(params int[] nodes)
    {
        foreach (int node in nodes)
        {
            string flags = $"--name node{node} --http {BasePort + node} --peer-listen {GetPeerPort(node)}";
            if (node > 1) flags += $" --join 127.0.0.1:{GetPeerPort(1)}";
            screen.ShowCommand($"server {flags} &");
            _nodes[node] = new($"{SharedFlags} --demo --groups {string.Join(',', _groups)} {flags}".Split(' '));
            await _nodes[node].WaitUntilReadyAsync(stop).WaitAsync(JoinTimeout, TimeProvider.System, stop);
        }

        // Check the newest node first, because the slots that it imports change the replicas of the others.
        foreach (int node in _nodes.Keys.OrderDescending()) await WaitUntilSettledAsync(node);
    }

    public void Kill(int node)
    {
        screen.ShowCommand($"kill -9 {_nodes[node].Id}");
        _nodes[node].Dispose();
        _nodes.Remove(node);
    }

    public void Dispose()
    {
        foreach (ServerProcess node in _nodes.Values) node.Dispose();
        _portReservation.Dispose();
    }

    /// <summary>
    /// Finds a range of free ports, and listens on the first one, so that another tour skips the range. The range is
    /// below the ports that operating systems assign to outgoing connections.
    /// </summary>
    private static TcpListener ReservePorts()
    {
        for (int first = 4100; first < 10_000; first += PortsPerCluster)
        {
            var reservation = new TcpListener(IPAddress.Loopback, first);
            try
            {
                reservation.Start();
                for (int port = first + 1; port < first + PortsPerCluster; port++)
                {
                    using var probe = new TcpListener(IPAddress.Loopback, port);
                    probe.Start();
                }

                return reservation;
            }
            catch (SocketException)
            {
                reservation.Dispose();
            }
        }

        throw new InvalidOperationException("There are not enough free ports on 127.0.0.1.");
    }

    private int GetPeerPort(int node) => BasePort + PeerPortOffset + node;

    private async Task WaitUntilSettledAsync(int node)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(200));
        long start = TimeProvider.System.GetTimestamp();
        while (await FindObstacleAsync(node) is { } obstacle)
        {
            bool isLate = TimeProvider.System.GetElapsedTime(start) > JoinTimeout;
            if (isLate) throw new TimeoutException($"node{node} is not ready: {obstacle}");
            await timer.WaitForNextTickAsync(stop);
        }
    }

    /// <summary>Returns why a node is not ready, lacks members or lacks replicas, or else null.</summary>
    private async Task<string?> FindObstacleAsync(int node)
    {
        string[] bodies = await new Curl($"{GetAddress(node)}/{{healthz,statz}}").RunAsync(stop);
        JsonNode health = JsonNode.Parse(bodies[0])!;
        bool hasJoined = (string?)health["status"] == "ready" && (int?)health["members"] == _nodes.Count;
        bool hasReplicas = (int?)JsonNode.Parse(bodies[1])!["node"]!["underReplicatedSlots"] == 0;
        return hasJoined && hasReplicas ? null : bodies[0];
    }
}
