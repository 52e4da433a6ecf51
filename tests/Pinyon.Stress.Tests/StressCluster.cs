using System.Net;
using System.Runtime.CompilerServices;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Server;
using Pinyon.Server.Configuration;
using Pinyon.Server.Grpc;

namespace Pinyon.Stress.Tests;

/// <summary>
/// Two servers, two applications that embed a node, and one application that is a client. All run in this process,
/// with the system clock, gossip and sockets.
/// </summary>
internal sealed class StressCluster(Mishap mishap, ClusterLog log) : IAsyncDisposable
{
    /// <summary>A group without local copies or replicas, which is also Redis's first database.</summary>
    public const string PlainGroup = "default";

    /// <summary>A group with a replica, whose keys all enter near caches.</summary>
    public const string NearCacheGroup = "copied";

    /// <summary>A group with a loader, which the servers lack.</summary>
    public const string LoadedGroup = "loaded";

    /// <summary>A group that gets more data than the nodes have memory.</summary>
    public const string FullGroup = "full";

    /// <summary>The request timeout for <see cref="Mishap.TimeOut"/>.</summary>
    public static readonly TimeSpan ShortTimeout = TimeSpan.FromMilliseconds(150);

    private const int MemberCount = 4;
    private const int MemoryMegabytes = 48;

    /// <summary>The request timeout for the other mishaps, which a busy machine must not reach.</summary>
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(10);

    private readonly Relay? _relay = mishap is Mishap.Disconnect ? new Relay(TimeSpan.Zero) : null;
    private readonly List<int> _relayedPorts = [];
    private readonly List<WebApplication> _servers = [];
    private readonly List<PinyonHost> _applications = [];
    private int _seedPort;
    private int _nodeCount;

    public Database Database { get; } = new(mishap);

    /// <summary>The applications. The last one is the client.</summary>
    public IReadOnlyList<PinyonHost> Applications => _applications;

    public List<(int Http, int Grpc, int Resp)> ServerPorts { get; } = [];

    /// <summary>Whether every member has begun to evict entries of <see cref="FullGroup"/>.</summary>
    public bool IsFull => Nodes.All(node => node.Api.IsClient || node.GetGroup(FullGroup).Statistics.Evictions > 0);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private TimeSpan RequestTimeout => mishap is Mishap.TimeOut ? ShortTimeout : LongTimeout;

    private IEnumerable<PinyonNode> Nodes => _servers.Select(server => server.Services)
        .Concat(_applications.Select(application => application.Services))
        .Select(services => services.GetRequiredService<PinyonNode>());

    public async Task StartAsync()
    {
        await StartServerAsync();
        await StartServerAsync();
        _applications.Add(await StartApplicationAsync(isClient: false));
        _applications.Add(await StartApplicationAsync(isClient: false));
        _applications.Add(await StartApplicationAsync(isClient: true));
        await WaitUntilSettledAsync();
    }

    /// <summary>Starts a further member, waits until it has its slots, and stops it gracefully.</summary>
    public async Task JoinAndLeaveAsync()
    {
        await using (PinyonHost visitor = await StartApplicationAsync(isClient: false))
        {
            await Wait.UntilAsync(() => HasItsSlots(visitor.Node));
        }

        await WaitUntilSettledAsync();
    }

    /// <summary>Resets all connections to one port of a node.</summary>
    public void ResetConnections(Random random)
    {
        int port = _relayedPorts[random.Next(_relayedPorts.Count)];
        _relay!.Reset(port);
        _relay.Heal(port);
    }

    /// <summary>Describes the pins, reservations and loads that a node still holds.</summary>
    public static IEnumerable<string> FindLeaks(PinyonNode node)
    {
        foreach (LocalGroup group in node.LocalGroups.All)
        {
            long held = 0;
            group.AtomicExecutor.Runner.Store.InspectShards(shard => held += shard.Held.ImmovableBytes);
            if (held != 0) yield return $"{node.Self.Name} has pinned {held} bytes of {group.Name}";
            if (group.Loader is { HasCallers: true }) yield return $"{node.Self.Name} loads for {group.Name}";
        }

        // The records of copies belong to no call, and stay for as long as an L1 cache keeps its objects.
        MessageBudgets messages = node.Budgets;
        MemoryBudget[] budgets =
        [
            messages.UrgentRequests, messages.RequestsReceived, messages.RepliesSent, messages.RepliesReceived,
            messages.Reassembly, .. GetParts(node.Api.RequestMemory).Except([node.TrackingMemory]),
        ];
        foreach ((int index, MemoryBudget budget) in budgets.Index().Where(each => each.Item.UsedBytes != 0))
        {
            yield return $"{node.Self.Name} has reserved {budget.UsedBytes} bytes of budget {index}";
        }
    }

    /// <summary>Describes the pins, reservations and calls that the nodes still hold.</summary>
    public IEnumerable<string> FindLeaks()
    {
        foreach (string leak in Nodes.SelectMany(FindLeaks)) yield return leak;
        int calls = _servers.Sum(server => server.Services.GetRequiredService<GrpcFrontEnd>().CallCount);
        if (calls != 0) yield return $"{calls} gRPC calls hold a permit";
    }

    /// <summary>Describes the disagreements among the data structures of each shard.</summary>
    public List<string> FindStoreErrors()
    {
        List<string> errors = [];
        foreach (LocalGroup group in Nodes.SelectMany(node => node.LocalGroups.All))
        {
            group.AtomicExecutor.Runner.Store.InspectShards(shard => new ShardConsistencyChecker(shard, errors).Run());
        }

        return errors;
    }

    public async ValueTask DisposeAsync()
    {
        // Stop the nodes without a graceful leave, which would move all entries from node to node.
        foreach (PinyonHost application in _applications) await ((IAsyncDisposable)application.Services).DisposeAsync();
        foreach (WebApplication server in _servers) await server.DisposeAsync();
        _relay?.Dispose();
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "_parts")]
    private static extern ref List<MemoryBudget> GetParts(MemoryBudget budget);

    private static bool HasItsSlots(PinyonNode node) =>
        node.Statistics.Migration is { SlotsImporting: 0, SlotsMigrating: 0 };

    private Task WaitUntilSettledAsync() =>
        Wait.UntilAsync(() => Nodes.All(node => node.Members.Length == MemberCount && HasItsSlots(node)));

    // Returns the port at which other nodes and clients reach a listener.
    private int Expose(int port)
    {
        if (_relay is null) return port;
        _relayedPorts.Add(_relay.Add(port));
        return _relayedPorts[^1];
    }

    private async Task StartServerAsync()
    {
        (int peer, int http, int grpc, int resp) = (Ports.Next(), Ports.Next(), Ports.Next(), Ports.Next());
        int advertised = Expose(peer);
        if (_servers.Count == 0) _seedPort = advertised;
        string[] flags =
        [
            "--name", $"server{_nodeCount++}", "--join", $"127.0.0.1:{_seedPort}", "--log-level", "warning",
            "--peer-listen", $"{peer}", "--advertise", $"127.0.0.1:{advertised}",
            "--http", $"{http}", "--grpc", $"{grpc}", "--resp", $"{resp}",
            "--memory", $"{MemoryMegabytes}MB", "--request-timeout", $"{RequestTimeout.TotalMilliseconds}ms",
            "--groups", $"{PlainGroup};near-cache=off;replicas=0,{NearCacheGroup};near-cache-min-reads=1,{FullGroup}",
        ];
        ConfigurationResult configuration = ServerOptionsReader.Read(ConfigurationInput.FromProcess(flags));
        configuration.Errors.ShouldBeEmpty();
        WebApplication server = ServerHost.Build(configuration.Options!);
        _servers.Add(server);
        server.Services.GetRequiredService<ILoggerFactory>().AddProvider(log);
        await server.StartAsync(Token);
        ServerPorts.Add((Expose(http), Expose(grpc), Expose(resp)));
    }

    private Task<PinyonHost> StartApplicationAsync(bool isClient) => PinyonHost.StartAsync(
        pinyon =>
        {
            pinyon.Services.AddLogging(logging => logging.AddProvider(log));
            pinyon.Configure(isClient ? ConfigureClient : ConfigureMember)
                .Configure(options => options.RequestTimeout = RequestTimeout)
                .Configure(options => options.MemoryBytes = MemoryMegabytes << 20)
                .AddGroup(PlainGroup, group => group.EnableNearCache = false)
                .AddGroup(PlainGroup, group => group.ReplicaCount = 0)
                .AddGroup(NearCacheGroup, group => group.NearCacheMinReadsPerSecond = 1)
                .AddGroup(LoadedGroup, group => group.Loader = LoadAsync)
                .AddGroup("typed", (string key, CancellationToken token) => Database.LoadAsync(key, token))
                .AddGroup(FullGroup)
                .AddHybridCache()
                .AddDistributedCache();
        },
        Token);

    private void ConfigureClient(PinyonOptions options) => options.Servers = $"127.0.0.1:{_seedPort}";

    private void ConfigureMember(PinyonOptions options)
    {
        int port = Ports.Next();
        options.Name = $"application{_nodeCount++}";
        options.PeerEndpoint = new IPEndPoint(IPAddress.Loopback, port);
        options.AdvertisedEndpoint = new HostPort("127.0.0.1", Expose(port));
        options.Seeds.Add(new HostPort("127.0.0.1", _seedPort));
    }

    private async ValueTask<LoadResult> LoadAsync(CacheKey key, LoadContext context, CancellationToken token) =>
        LoadResult.Found(await Database.LoadAsync(key.ToString(), token));
}
