using System.Text;
using Pinyon.Configuration;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Placement;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.Tests.Operations;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Tests.Migration;

/// <summary>
/// An in-process cluster in virtual time, in which a test changes the member list of one node or of all nodes.
/// Capital letters are clients, which member lists ignore.
/// </summary>
internal sealed class ChangingCluster : IAsyncDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromHours(10);

    private readonly Dictionary<string, PinyonNode> _nodes = [];
    private readonly Dictionary<string, MutableMembership> _lists = [];
    private readonly Dictionary<char, ulong> _runIds = [];
    private readonly Dictionary<char, string> _zones = [];
    private readonly Dictionary<char, NodeTimeProvider> _clocks = [];
    private readonly HashSet<char> _moved = [];

    private readonly Func<string, TimeSpan> _ahead;

    private ChangingCluster(ManualTimeProvider time, GroupOptions group, string names, Func<string, TimeSpan>? ahead)
    {
        Groups = [group];
        _ahead = ahead ?? (_ => TimeSpan.Zero);
        Time = time;
        Transport = new InProcessTransport(time);
        foreach (char name in names) Start($"{name}", names, joins: false);
    }

    public ManualTimeProvider Time { get; }

    public InProcessTransport Transport { get; }

    /// <summary>The log of all nodes.</summary>
    public FakeLogCollector Log { get; } = new();

    /// <summary>The migration rate limit of the nodes that start from now on.</summary>
    public long MigrationBytesPerSecond { get; set; }

    /// <summary>The memory for entries of the nodes that start from now on.</summary>
    public long MemoryBytes { get; set; } = 16 << 20;

    /// <summary>The other memory limits of the nodes that start from now on.</summary>
    public MemoryPlan MemoryPlan { get; set; } = MemoryPlan.Largest;

    /// <summary>The groups of the nodes that start from now on.</summary>
    public IList<GroupOptions> Groups { get; set; }

    /// <summary>Whether the nodes that start from now on have a near cache.</summary>
    public bool HasLocalCache { get; set; } = true;

    /// <summary>The servers of the clients that start from now on, or null for those in their member list.</summary>
    public HostPort[]? ServerAddresses { get; set; }

    /// <summary>The minimum of members of the nodes that start from now on.</summary>
    public int MinMembers { get; set; } = 1;

    /// <summary>The request timeout of the nodes that start from now on.</summary>
    public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromSeconds(3);

    /// <summary>Decorates the transports of the nodes that start from now on.</summary>
    public Func<IPeerTransport, IPeerTransport> WrapTransport { get; set; } = transport => transport;

    /// <summary>Decorates the member lists of the nodes that start from now on.</summary>
    public Func<IMembershipProvider, IMembershipProvider> WrapMembership { get; set; } = list => list;

    public PinyonNode this[char name] => _nodes[$"{name}"];

    /// <summary>Runs a test in which time advances automatically whenever every node is waiting.</summary>
    /// <param name="names">The initial members, one letter each.</param>
    /// <param name="group">The only group of the nodes.</param>
    /// <param name="test">The test body.</param>
    /// <param name="ahead">How far each node's clock is ahead, or null for accurate clocks.</param>
    public static void Run(
        string names, GroupOptions group, Func<ChangingCluster, Task> test, Func<string, TimeSpan>? ahead = null)
    {
        var time = new ManualTimeProvider();
        VirtualTimeContext.Run(time, Limit, async () =>
        {
            await using var cluster = new ChangingCluster(time, group, names, ahead);
            foreach (char client in names.Where(char.IsUpper)) await cluster[client].JoinAsync();
            await test(cluster);
        });
    }

    /// <summary>The default group, with these options.</summary>
    public static GroupOptions Group(int replicas = 0, double? hotReads = null, bool hashTags = false) => new()
    {
        Name = PinyonNodeOptions.DefaultGroup,
        ReplicaCount = replicas,
        UseHashTags = hashTags,
        NearCacheMinReadsPerSecond = hotReads ?? 1000,
    };

    /// <summary>A key that has these owners in clusters of these members.</summary>
    public static CacheKey KeyOf(params (string Members, char Owner)[] owners) => KeysOf(owners).First();

    /// <inheritdoc cref="KeyOf"/>
    public static IEnumerable<CacheKey> KeysOf(params (string Members, char Owner)[] owners)
    {
        (SlotTable Table, char Owner)[] tables = [.. owners.Select(pair => (TableOf(pair.Members), pair.Owner))];
        return Enumerable.Range(0, 100_000)
            .Select(i => new CacheKey($"key-{i}"))
            .Where(key => Array.TrueForAll(tables, pair =>
                pair.Table.Members.Members[pair.Table.OwnerOf(key.Slot)].Name == $"{pair.Owner}"));
    }

    /// <summary>Returns a key whose slot has the given preference list.</summary>
    public static CacheKey KeyInOrder(string order)
    {
        SlotTable table = TableOf(order);
        return Enumerable.Range(0, 100_000).Select(i => new CacheKey($"key-{i}")).First(key => OrderOf(key) == order);

        string OrderOf(CacheKey key) =>
            string.Concat(order.Select((_, rank) => table.Members.Members[table.MemberAt(key.Slot, rank)].Name));
    }

    /// <summary>Returns whether a request transfers the ownership of slots.</summary>
    public static bool IsTransfer(PeerRequest request) =>
        request.Items is [{ Detail: SlotStatusMessage { Status.Transfer: not null } }];

    public CacheGroup On(char name) => this[name].GetGroup(PinyonNodeOptions.DefaultGroup);

    /// <summary>Starts a node that the other nodes do not know yet.</summary>
    /// <param name="name">The node's name. An earlier node with this name must have stopped.</param>
    /// <param name="members">The node's member list.</param>
    /// <param name="joins">Whether other members may have the node's keys.</param>
    /// <param name="isReady">
    /// Whether the node requests its slots immediately, instead of when the test makes it join.
    /// </param>
    public void Start(string name, string members, bool joins = true, bool isReady = true)
    {
        Member member = MemberOf(name[0]);
        var time = new NodeTimeProvider(Time, _ahead(name));
        var list = new MutableMembership(MembersOf(members));
        var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = name,
            Membership = WrapMembership(list),
            Client = char.IsUpper(name[0]) ? new ClientNodeOptions(ServerAddresses ?? ListedAddresses()) : null,
            HasLocalCache = HasLocalCache,
            Transport = WrapTransport(Transport.CreateSender(member, time)),
            MinMembers = MinMembers,
            RequestTimeout = RequestTimeout,
            MemoryBytes = MemoryBytes,
            MemoryPlan = MemoryPlan,
            TimeProvider = time,
            LoggerFactory = Log.CreateFactory(),
            Groups = Groups,
            WaitForJoin = joins,
            MigrationBytesPerSecond = MigrationBytesPerSecond,
        });
        _clocks[name[0]] = time;
        _lists[name] = list;
        _nodes[name] = node;
        if (!node.Api.IsClient) Transport.Listen(member, node.Handler);
        Transport.SetLink(member, InProcessLinkState.Up);
        if (joins && isReady) _ = node.JoinAsync();

        IEnumerable<HostPort> ListedAddresses()
        {
            foreach (Member listed in list.Current.Members) yield return listed.Address;
        }
    }

    /// <summary>Starts a node, and waits until a readiness probe would succeed.</summary>
    public async Task StartUntilReadyAsync(char name, string members)
    {
        Start($"{name}", members, isReady: false);
        await this[name].JoinAsync();
        while (!this[name].Api.Health.HasFinishedJoining()) await PassAsync(10);
    }

    /// <summary>Gives a member a new run ID in all later member lists, as gossip does after a restart.</summary>
    public void RenewRunId(char name) => _runIds[name] = _runIds.GetValueOrDefault(name) + 1;

    /// <summary>
    /// Gives a member a new address for its next start and in all later member lists, as happens to a container.
    /// </summary>
    public void Move(char name) => _moved.Add(name);

    /// <summary>Gives members a zone in all later member lists.</summary>
    public void SetZone(string names, string zone)
    {
        foreach (char name in names) _zones[name] = zone;
    }

    /// <summary>Sets the member list of one node. The list takes effect when time advances.</summary>
    public void SetAt(char name, string members) => _lists[$"{name}"].Set(MembersOf(members));

    /// <summary>Sets the member list of all nodes, including nodes that are not on the list.</summary>
    public void Set(string members)
    {
        foreach (string name in _nodes.Keys) _lists[name].Set(MembersOf(members));
    }

    /// <summary>Sets the member list of all nodes and waits until the change has completed everywhere.</summary>
    public async Task ChangeAsync(string members)
    {
        Set(members);
        foreach (PinyonNode node in _nodes.Values)
        {
            while (node.Views.IsChanging || string.Concat(node.Members.Select(member => member.Name)) != members)
            {
                await PassAsync(1);
            }
        }
    }

    /// <summary>Stops a node, so that nothing listens at its address.</summary>
    public async Task StopAsync(char name)
    {
        Transport.SetLink(MemberOf(name), InProcessLinkState.Refused);
        await this[name].DisposeAsync();
        _nodes.Remove($"{name}");
    }

    /// <summary>Sets the links between two sides, both ways.</summary>
    public void SetLinks(string side, string otherSide, InProcessLinkState link)
    {
        foreach ((char one, char other) in side.SelectMany(_ => otherSide, ValueTuple.Create))
        {
            Transport.SetLink(MemberOf(one), MemberOf(other), link);
            Transport.SetLink(MemberOf(other), MemberOf(one), link);
        }
    }

    /// <summary>Pauses a process: its timers stop, and its messages are held.</summary>
    public void Freeze(char name)
    {
        _clocks[name].Freeze();
        SetLinks($"{name}", string.Concat(_nodes.Keys.Except([$"{name}"])), InProcessLinkState.Held);
    }

    public void Thaw(char name)
    {
        SetLinks($"{name}", string.Concat(_nodes.Keys.Except([$"{name}"])), InProcessLinkState.Up);
        _clocks[name].Thaw();
    }

    /// <summary>Cuts a node off from others, and waits until all of them know it.</summary>
    public Task CutOffAsync(char node, string others)
    {
        SetLinks($"{node}", others, InProcessLinkState.Silent);
        return Task.WhenAll(others.SelectMany(other =>
            new[] { this[node].PingAsync($"{other}"), this[other].PingAsync($"{node}") }));
    }

    /// <summary>Cuts a node off from others, and waits until it has given up on them and serves again.</summary>
    public async Task IsolateAsync(char node, string others)
    {
        await CutOffAsync(node, others);
        await PassAsync(100);
        await this[node].Views.LocalState.StartGate.Opened;
    }

    public Task PassAsync(double milliseconds) => Task.Delay(TimeSpan.FromMilliseconds(milliseconds), Time);

    public Task SetAsync(char name, CacheKey key, string value) =>
        On(name).SetAsync(key, new CacheValue(Encoding.ASCII.GetBytes(value)) { Tags = ["tag"] }).AsTask();

    public async Task<string?> GetAsync(char name, CacheKey key) => TextOf(await On(name).GetIfPresentAsync(key));

    public static string? TextOf(CacheEntry? entry) =>
        entry is { } found ? Encoding.ASCII.GetString(found.Bytes.Span) : null;

    /// <summary>
    /// Returns the value that a node stores locally for a key, whether or not it owns the key, or null.
    /// </summary>
    public string? StoredAt(char name, CacheKey key) =>
        this[name].GetLocalGroup(PinyonNodeOptions.DefaultGroup).KeyReader
            .Lookup(key.WithSlot(SlotMapping.Create(Groups[0].SlotSource, Groups[0].Name)))
            is { State: EntryState.Found } found
            ? Encoding.ASCII.GetString(found.Result.Value.Span)
            : null;

    /// <summary>Asserts that each slot is served only by the owner that the slot table names.</summary>
    public void ShouldBeSettled(string members)
    {
        foreach (char name in members)
        {
            ClusterView view = this[name].View;
            for (int slot = 0; slot < KeySlot.Count; slot++)
            {
                view.IsServing(slot).ShouldBe(view.IsAssignedOwner(slot), $"slot {slot} at {name}");
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (PinyonNode node in _nodes.Values) await node.DisposeAsync();
    }

    private static SlotTable TableOf(string names) =>
        new(new MembershipSnapshot(names.Select(name => TestCluster.MemberNamed($"{name}"))));

    private Member MemberOf(char name) =>
        _moved.Contains(name) ? new Member($"{name}", $"{name}.moved:7946") : TestCluster.MemberNamed($"{name}");

    private Member[] MembersOf(string names) => [.. names.Where(name => !char.IsUpper(name)).Select(
        name => MemberOf(name) with
        {
            RunId = _runIds.GetValueOrDefault(name),
            Zone = _zones.GetValueOrDefault(name, ""),
        })];
}
