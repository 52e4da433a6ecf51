using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Pinyon.Configuration;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.NearCaching;

/// <summary>Members whose groups have a loader, in virtual time. It counts their messages and loads.</summary>
internal sealed class ReadThroughCluster
{
    private readonly List<PinyonNode> _nodes = [];
    private readonly ManualTimeProvider _time = new();
    private readonly InProcessTransport _transport;

    public ReadThroughCluster() => _transport = new(_time) { BeforeDelivery = CountAsync };

    public int NodeCount { get; init; } = 3;

    public int GroupCount { get; init; } = 1;

    public int ValueBytes { get; init; } = 100;

    public long MemoryBytes { get; init; } = 16 << 20;

    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>Whether all connections report the peer protocol of the previous release.</summary>
    public bool HasPreviousProtocol { get; init; }

    /// <summary>Changes the options of a group on the node with the given index.</summary>
    public Action<GroupOptions, int> Configure { get; init; } = static (_, _) => { };

    public int Loads { get; private set; }

    /// <summary>The number of all requests between members.</summary>
    public int Messages { get; private set; }

    /// <summary>The number of requests that read keys.</summary>
    public int Hops { get; private set; }

    /// <summary>The number of requests that ask for a copy of a key that is not hot.</summary>
    public int CopyRequests { get; private set; }

    public TimeSpan Elapsed => _time.Elapsed;

    public PinyonNode this[int index] => _nodes[index];

    public CacheGroup On(int index, int group = 0) => _nodes[index].GetGroup($"g{group}");

    public CacheKey[] KeysOf(int owner, int count, string prefix = "key") =>
    [
        .. Enumerable.Range(0, int.MaxValue)
            .Select(number => new CacheKey($"{prefix}-{number}"))
            .Where(key => _nodes[0].GetOwner(key).Name == GetMember(owner).Name)
            .Take(count),
    ];

    public Task PassAsync(double milliseconds) => Task.Delay(TimeSpan.FromMilliseconds(milliseconds), _time);

    /// <summary>Sets the state of the links to and from a node.</summary>
    public void SetLinks(int index, InProcessLinkState state)
    {
        _transport.SetLink(GetMember(index), state);
        for (int other = 0; other < NodeCount; other++) _transport.SetLink(GetMember(index), GetMember(other), state);
    }

    /// <summary>Returns the number of requests that read keys while an action runs.</summary>
    public async Task<int> CountHopsAsync(Func<Task> action)
    {
        int before = Hops;
        await action();
        return Hops - before;
    }

    public void Run(Func<ReadThroughCluster, Task> test) =>
        VirtualTimeContext.Run(_time, TimeSpan.FromHours(1), () => RunAsync(test));

    private static Member GetMember(int index) => TestCluster.MemberNamed($"node{index}");

    private async Task RunAsync(Func<ReadThroughCluster, Task> test)
    {
        for (int index = 0; index < NodeCount; index++) Start(index);
        try
        {
            await PassAsync(200);
            await test(this);
        }
        finally
        {
            foreach (PinyonNode node in _nodes) await node.DisposeAsync();
        }
    }

    private void Start(int index)
    {
        Member member = GetMember(index);
        IPeerTransport sender = _transport.CreateSender(member, _time);
        var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = member.Name,
            Membership = new StaticMembership(Enumerable.Range(0, NodeCount).Select(GetMember)),
            Transport = HasPreviousProtocol ? new PreviousReleaseTransport(sender) : sender,
            MemoryBytes = MemoryBytes,
            MemoryPlan = MemoryPlan.Largest,
            RequestTimeout = RequestTimeout,
            TimeProvider = _time,
            Groups = [.. Enumerable.Range(0, GroupCount).Select(group => CreateGroup(group, index))],
        });
        _nodes.Add(node);
        _transport.Listen(member, node.Handler);
    }

    private GroupOptions CreateGroup(int group, int index)
    {
        var options = new GroupOptions
        {
            Name = $"g{group}",
            TimeToLive = TimeSpan.FromHours(1),
            LoadScheduler = TaskScheduler.FromCurrentSynchronizationContext(),
            Loader = (_, _, _) =>
            {
                Loads++;
                return new(LoadResult.Found(new byte[ValueBytes]));
            },
        };
        Configure(options, index);
        return options;
    }

    private ValueTask CountAsync(Member receiver, PeerRequest request)
    {
        Messages++;
        if (request.Operation.IsNearCacheable()) Hops++;
        if (request.Items.Any(item => item.ReadOptions is { WantedVersion: not 0 })) CopyRequests++;
        return default;
    }

    /// <summary>Passes all calls to a peer, but reports the previous protocol version.</summary>
    [SuppressMessage("Performance", "CA1852", Justification = "DispatchProxy derives a class at run time.")]
    public class PreviousReleasePeer : DispatchProxy
    {
        public IPeer? Inner { get; set; }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args) =>
            targetMethod!.Name == "get_Version" ? ProtocolVersions.Previous : targetMethod.Invoke(Inner, args);
    }

    public sealed class PreviousReleaseTransport(IPeerTransport inner) : IPeerTransport
    {
        public IPeer Connect(Member member, IPeerObserver? observer = null)
        {
            IPeer peer = DispatchProxy.Create<IPeer, PreviousReleasePeer>();
            ((PreviousReleasePeer)peer).Inner = inner.Connect(member, observer);
            return peer;
        }
    }
}
