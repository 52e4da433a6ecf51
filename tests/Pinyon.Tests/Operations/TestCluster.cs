using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Configuration;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Cluster;

namespace Pinyon.Tests.Operations;

/// <summary>Nodes in one process, in virtual time, joined by the real codec.</summary>
internal sealed class TestCluster : IAsyncDisposable
{
    private readonly Dictionary<string, PinyonNode> _nodes = [];

    private readonly Lazy<InProcessTransport> _transport;

    public TestCluster() => _transport = new(() => new InProcessTransport(Time)
    {
        Budgets = TransportBudgetBytes == 0 ? MessageBudgets.Unbounded : new MessageBudgets(TransportBudgetBytes, Time),
    });

    public ManualTimeProvider Time { get; } = new();

    public InProcessTransport Transport => _transport.Value;

    /// <summary>The message budget of all nodes together; 0 = unlimited.</summary>
    public long TransportBudgetBytes { get; init; }

    /// <summary>The groups of nodes started from now on, instead of a default group without replicas.</summary>
    public IList<GroupOptions>? Groups { get; init; }

    /// <summary>The request timeout of the nodes that are started from now on.</summary>
    public TimeSpan RequestTimeout { get; init; } = TimeSpan.FromSeconds(3);

    /// <summary>The logger factory of the nodes that are started from now on.</summary>
    public ILoggerFactory LoggerFactory { get; init; } = NullLoggerFactory.Instance;

    /// <summary>The memory limits of the nodes that are started from now on.</summary>
    public MemoryPlan MemoryPlan { get; init; } = MemoryPlan.Embedded;

    /// <summary>The memory for the entries of each node that is started from now on.</summary>
    public long MemoryBytes { get; set; } = 16 << 20;

    public PinyonNode this[string name] => _nodes[name];

    public static TestCluster Of(params IEnumerable<string> names) => new TestCluster().StartAll(names);

    /// <summary>Nodes a, b and c with one group of these options.</summary>
    public static TestCluster With(GroupOptions group) =>
        new TestCluster { Groups = [group] }.StartAll(["a", "b", "c"]);

    /// <summary>The member of that name; the same name has the same address in every list.</summary>
    public static Member MemberNamed(string name) => new(name, $"{name}.test:7946");

    /// <summary>Starts a node with this list of members.</summary>
    public PinyonNode Start(string name, IEnumerable<Member> members, TimeProvider? time = null)
    {
        var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = name,
            Membership = new StaticMembership(members),
            Transport = Transport,
            MemoryBytes = MemoryBytes,
            MemoryPlan = MemoryPlan,
            TimeProvider = time is null ? Time : new WatchedTimeProvider(time, static () => { }), // as virtual time
            RequestTimeout = RequestTimeout,
            LoggerFactory = LoggerFactory,
            Groups = Groups ?? [new GroupOptions { Name = PinyonNodeOptions.DefaultGroup, ReplicaCount = 0 }],
        });
        _nodes.Add(name, node);
        Transport.Listen(MemberNamed(name), node.Handler);
        return node;
    }

    /// <summary>Keys that a member owns by the table of a node.</summary>
    public static IEnumerable<CacheKey> KeysOf(PinyonNode node, string owner) => Enumerable.Range(0, 100_000)
        .Select(i => new CacheKey($"key-{i}"))
        .Where(key => node.GetOwner(key).Name == owner);

    /// <summary>The entry of a key at one node, owner or not.</summary>
    public Task<PeerResult> StoredAtAsync(string name, CacheKey key)
    {
        LocalGroup group = _nodes[name].GetLocalGroup(PinyonNodeOptions.DefaultGroup);
        return Task.FromResult(group.KeyReader.Lookup(key.WithSlot(group.SlotMapping)).Result);
    }

    /// <summary>Makes every node ping its members now, instead of a moment later.</summary>
    public Task PingAsync() => Task.WhenAll(
        _nodes.Values.SelectMany(node => node.View.Links).Select(link => link.AnswersNowAsync()));

    public async ValueTask DisposeAsync()
    {
        foreach (PinyonNode node in _nodes.Values)
        {
            await node.DisposeAsync();
        }
    }

    private TestCluster StartAll(IEnumerable<string> names)
    {
        Member[] members = [.. names.Select(MemberNamed)];
        foreach (Member member in members)
        {
            Start(member.Name, members);
        }

        return this;
    }
}
