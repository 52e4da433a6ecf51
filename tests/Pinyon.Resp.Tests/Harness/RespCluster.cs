using Microsoft.Extensions.Logging;
using Pinyon.Resp.Connections;
using Pinyon.Testing;
using Pinyon.TestKit;

namespace Pinyon.Resp.Tests.Harness;

/// <summary>A cluster in virtual time whose nodes serve the Redis protocol over in-memory connections.</summary>
internal sealed class RespCluster
{
    private readonly List<(VirtualNode Node, RespServer Server)> _members = [];

    private RespCluster(VirtualCluster cluster, RespOptions options)
    {
        Virtual = cluster;
        Options = options;
        foreach (VirtualNode node in cluster.Nodes) StartServer(node);
    }

    /// <summary>The cluster itself, for faults and for advancing time.</summary>
    public VirtualCluster Virtual { get; }

    /// <summary>The servers in the order of their start. Killing a node does not change the indexes.</summary>
    public IReadOnlyList<RespServer> Servers => [.. _members.Select(member => member.Server)];

    /// <summary>The warnings and errors of all servers. A logged exception fails the test.</summary>
    public FakeLogCollector Log { get; } = new();

    /// <summary>The options of each server that starts later.</summary>
    public RespOptions Options { get; set; }

    /// <summary>Wraps the clock of each server that starts later.</summary>
    public Func<TimeProvider, TimeProvider> WrapTime { get; set; } = static time => time;

    /// <summary>Starts a cluster, and runs a test against it on the calling thread.</summary>
    public static void Run(
        int nodes, Func<RespCluster, Task> test, Action<PinyonBuilder>? configure = null, RespOptions? options = null)
    {
        VirtualCluster.Run(nodes, configure ?? (_ => { }), async virtualCluster =>
        {
            var cluster = new RespCluster(virtualCluster, options ?? new RespOptions());
            try
            {
                await test(cluster);
            }
            finally
            {
                // The clock of a killed node stands still, so its server may never finish.
                var disposed = Task.WhenAll(cluster.Servers.Select(server => server.DisposeAsync().AsTask()));
                await Task.WhenAny(disposed, virtualCluster.AdvanceAsync(TimeSpan.FromSeconds(2)));
                cluster.Log.GetExceptions(LogLevel.Error).ShouldBeEmpty();
            }
        });
    }

    /// <summary>Opens a connection to the server with an index in <see cref="Servers"/>.</summary>
    public TestClient Connect(int node = 0, bool isClusterMode = false) =>
        new(_members[node].Server, Virtual.Time, isClusterMode);

    public TestClient Connect(VirtualNode node, bool isClusterMode = false) =>
        Connect(_members.FindIndex(member => member.Node == node), isClusterMode);

    /// <summary>Adds a node, waits until its slots have migrated, and then starts its server.</summary>
    public async Task<VirtualNode> AddAsync(Action<PinyonBuilder>? configure = null)
    {
        VirtualNode node = await Virtual.AddAsync(configure);
        StartServer(node);
        return node;
    }

    /// <summary>Returns the first key of the form <c>PREFIX0</c>, <c>PREFIX1</c> and so on that a node owns.</summary>
    public string KeyOwnedBy(int node, string prefix = "key") => Enumerable.Range(0, 10_000)
        .Select(number => $"{prefix}{number}")
        .First(key => Virtual.GetOwner(key) == _members[node].Node);

    /// <summary>Returns the owner of database 0, which must have the placement single-owner.</summary>
    public VirtualNode GetSingleOwner() => Virtual.GetOwner("any", PinyonNodeOptions.DefaultGroup);

    /// <summary>
    /// Cuts the link between nodes 0 and 2, and returns a key that node 0 can then not write: node 2 owns the key, and
    /// its fallback node, node 1, still reaches node 2.
    /// </summary>
    public async Task<string> CutOffKeyAsync()
    {
        Virtual.Partition(_members[0].Node, _members[2].Node);
        await _members[0].Node.Node.PingAsync(_members[2].Node.Name);
        return Enumerable.Range(0, 100)
            .Select(number => KeyOwnedBy(2, $"cut{number}-"))
            .First(key => _members[1].Node.Node.View.IsFallbackNode(new CacheKey(key).Slot, rank: 1));
    }

    private void StartServer(VirtualNode node)
    {
        ILogger logger = Log.CreateLogger(LogLevel.Warning);
        _members.Add((node, RespServerFactory.Create(node.Node, Options, WrapTime(node.Get<TimeProvider>()), logger)));
    }
}
