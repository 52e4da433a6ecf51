using System.Text;
using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.NearCaching;

/// <summary>
/// An owner <c>a</c> and lease holders <c>b</c> and <c>c</c>, in virtual time. Every key that is read is hot.
/// </summary>
internal sealed class NearCacheCluster : IAsyncDisposable
{
    private static readonly Member[] Members = [.. "abc".Select(name => TestCluster.MemberNamed($"{name}"))];

    private readonly Dictionary<char, PinyonNode> _nodes = [];
    private readonly List<PinyonNode> _ended = [];
    private readonly GroupOptions _group;

    public NearCacheCluster(GroupOptions? group = null)
    {
        _group = group
            ?? new() { Name = PinyonNodeOptions.DefaultGroup, NearCacheMinReadsPerSecond = 0, ReplicaCount = 0 };
        Transport = new InProcessTransport(Time);
        foreach (Member member in Members)
        {
            Start(member.Name[0]);
        }

        Key = KeyOf("k");
    }

    public ManualTimeProvider Time { get; } = new();

    public InProcessTransport Transport { get; }

    /// <summary>Called whenever <c>a</c> reads its clock, which is between any two steps that depend on time.</summary>
    public Action? OnOwnerClockRead { get; set; }

    /// <summary>A key that <c>a</c> owns.</summary>
    public CacheKey Key { get; }

    public PinyonNode this[char name] => _nodes[name];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>A key that <c>a</c> owns.</summary>
    public CacheKey KeyOf(string prefix) => Enumerable.Range(0, 1000)
        .Select(i => new CacheKey($"{prefix}-{i}"))
        .First(key => _nodes['a'].GetOwner(key).Name == "a");

    /// <summary>Starts a node, replacing the one with the same name as a restart would.</summary>
    public void Start(char name)
    {
        Member member = TestCluster.MemberNamed($"{name}");
        var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = member.Name,
            Membership = new StaticMembership(Members),
            Transport = Transport.CreateSender(member, Time),
            MemoryBytes = 4 << 20,
            TimeProvider = name == 'a' ? new WatchedTimeProvider(Time, () => OnOwnerClockRead?.Invoke()) : Time,
            Groups = [_group],
        });
        if (_nodes.Remove(name, out PinyonNode? last))
        {
            _ended.Add(last);
        }

        _nodes.Add(name, node);
        Transport.Listen(member, node.Handler);
    }

    public CacheGroup On(char name) => _nodes[name].GetGroup(PinyonNodeOptions.DefaultGroup);

    public NearCacheStatistics NearCacheStatisticsOf(char name) => On(name).Statistics.NearCache;

    public async Task<string?> GetAsync(char name, CacheKey? key = null) =>
        await On(name).GetIfPresentAsync(key ?? Key, Cancellation) is { } entry
            ? Encoding.ASCII.GetString(entry.Bytes.Span)
            : null;

    public Task SetAsync(char name, string value, TimeSpan? timeToLive = null, CacheKey? key = null) => On(name)
        .SetAsync(key ?? Key, new CacheValue(Encoding.ASCII.GetBytes(value), timeToLive: timeToLive), Cancellation)
        .AsTask();

    /// <summary>Reads a key through a node, so that the node's near cache contains it.</summary>
    public async Task NearCacheAsync(char name, CacheKey? key = null)
    {
        await GetAsync(name, key);
        int before = Calls('a', PeerOperation.Get);
        await GetAsync(name, key);
        Calls('a', PeerOperation.Get).ShouldBe(before, $"{name} has a near-cache entry");
    }

    /// <summary>Returns whether a node serves a get without calling the owner.</summary>
    public async Task<bool> ServesFromNearCacheAsync(char name, CacheKey? key = null)
    {
        int before = Calls('a', PeerOperation.Get);
        await GetAsync(name, key);
        return Calls('a', PeerOperation.Get) == before;
    }

    /// <summary>
    /// Returns whether the node's near cache has a valid entry for <see cref="Key"/>. Never calls the owner.
    /// </summary>
    public bool IsNearCached(char name) =>
        _nodes[name].GetLocalGroup(PinyonNodeOptions.DefaultGroup).NearCache!.TryRead(
            _nodes[name].View.FindLink("a")!, Key, options: null, streams: false, out _);

    public int Calls(char name, PeerOperation operation) =>
        Transport.GetRequestCount(TestCluster.MemberNamed($"{name}"), operation);

    /// <summary>Holds back the replies to an operation until the result is completed.</summary>
    public TaskCompletionSource HoldReplies(PeerOperation operation)
    {
        var gate = new TaskCompletionSource();
        Transport.BeforeReply = (_, request) =>
            new ValueTask(request.Operation == operation ? gate.Task : Task.CompletedTask);
        return gate;
    }

    /// <summary>Holds back the requests of an operation until the result is completed.</summary>
    public TaskCompletionSource HoldRequests(PeerOperation operation)
    {
        var gate = new TaskCompletionSource();
        Transport.BeforeDelivery = (_, request) =>
            new ValueTask(request.Operation == operation ? gate.Task : Task.CompletedTask);
        return gate;
    }

    public void Set(char name, InProcessLinkState link) => Transport.SetLink(TestCluster.MemberNamed($"{name}"), link);

    /// <summary>Runs a test in which time advances automatically whenever every task is waiting.</summary>
    public void Run(Func<Task> test) => VirtualTimeContext.Run(Time, TimeSpan.FromMinutes(1), async () =>
    {
        await test();
        await DisposeAsync(); // dispose while time still advances, so that nodes can finish their work
    });

    public Task PassAsync(double milliseconds) => Task.Delay(TimeSpan.FromMilliseconds(milliseconds), Time);

    public void Advance(double milliseconds) => Time.Advance(TimeSpan.FromMilliseconds(milliseconds));

    public async ValueTask DisposeAsync()
    {
        foreach (PinyonNode node in _nodes.Values.Concat(_ended).ToArray())
        {
            await node.DisposeAsync();
        }

        _nodes.Clear();
        _ended.Clear();
    }
}
