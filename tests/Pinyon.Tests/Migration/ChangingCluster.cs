using System.Text;
using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Routing;
using Pinyon.Testing.InProcess;
using Pinyon.Tests.Diagnostics;
using Pinyon.Tests.Operations;

namespace Pinyon.Tests.Migration;

/// <summary>
/// Nodes in one process, in virtual time, whose lists of members a test changes, for all or for one of them.
/// </summary>
internal sealed class ChangingCluster : IAsyncDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromHours(10);

    private readonly Dictionary<string, PinyonNode> _nodes = [];
    private readonly Dictionary<string, MutableMembership> _lists = [];
    private readonly Dictionary<char, ulong> _instances = [];
    private readonly HashSet<char> _moved = [];
    private readonly GroupOptions _group;

    private readonly Func<string, TimeSpan> _ahead;

    private ChangingCluster(ManualTimeProvider time, GroupOptions group, string names, Func<string, TimeSpan>? ahead)
    {
        _group = group;
        _ahead = ahead ?? (_ => TimeSpan.Zero);
        Time = time;
        Transport = new InProcessTransport(time);
        foreach (char name in names) Start($"{name}", names, joins: false);
    }

    public ManualTimeProvider Time { get; }

    public InProcessTransport Transport { get; }

    /// <summary>What all nodes log.</summary>
    public RecordedLog Log { get; } = new();

    /// <summary>Of the nodes that start from now on.</summary>
    public long MigrationBytesPerSecond { get; set; }

    public PinyonNode this[char name] => _nodes[$"{name}"];

    /// <summary>Runs a test in which time goes on by itself while every node waits.</summary>
    /// <param name="names">The nodes, a letter each, which know each other to begin with.</param>
    /// <param name="group">Their only group.</param>
    /// <param name="test">What happens.</param>
    /// <param name="ahead">How far each node's clock is ahead; null = they are right.</param>
    public static void Run(
        string names, GroupOptions group, Func<ChangingCluster, Task> test, Func<string, TimeSpan>? ahead = null)
    {
        var time = new ManualTimeProvider();
        VirtualTimeContext.Run(time, Limit, async () =>
        {
            await using var cluster = new ChangingCluster(time, group, names, ahead);
            await test(cluster);
        });
    }

    /// <summary>The default group, with these options.</summary>
    public static GroupOptions Group(int replicas = 0, double? hotReads = null) => new()
    {
        Name = PinyonNodeOptions.DefaultGroup,
        ReplicaCount = replicas,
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

    /// <summary>A key whose slot has these members, in this order.</summary>
    public static CacheKey KeyInOrder(string order)
    {
        SlotTable table = TableOf(order);
        return Enumerable.Range(0, 100_000).Select(i => new CacheKey($"key-{i}")).First(key => OrderOf(key) == order);

        string OrderOf(CacheKey key) =>
            string.Concat(order.Select((_, rank) => table.Members.Members[table.MemberAt(key.Slot, rank)].Name));
    }

    public CacheGroup On(char name) => this[name].GetGroup(PinyonNodeOptions.DefaultGroup);

    /// <summary>Starts another node; the others do not know it yet.</summary>
    /// <param name="name">Its name; the node that had it is gone.</param>
    /// <param name="members">Its list.</param>
    /// <param name="joins">Whether others may have its keys.</param>
    /// <param name="isReady">Whether it asks for them at once; if not, when the test has it join.</param>
    public void Start(string name, string members, bool joins = true, bool isReady = true)
    {
        Member member = MemberOf(name[0]);
        var time = new NodeTimeProvider(Time, _ahead(name));
        var list = new MutableMembership(MembersOf(members));
        var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = name,
            Membership = list,
            Transport = Transport.CreateSender(member, time),
            MemoryBytes = 16 << 20,
            TimeProvider = time,
            LoggerFactory = Log,
            Groups = [_group],
            WaitForJoin = joins,
            MigrationBytesPerSecond = MigrationBytesPerSecond,
        });
        _lists[name] = list;
        _nodes[name] = node;
        Transport.Listen(member, node.Handler);
        Transport.SetLink(member, InProcessLinkState.Up);
        if (joins && isReady) _ = node.JoinAsync();
    }

    /// <summary>Lists that are given from now on name another process of a member, as with gossip.</summary>
    public void Renew(char name) => _instances[name] = _instances.GetValueOrDefault(name) + 1;

    /// <summary>A member starts at another address from now on, as a container does, and new lists name that.</summary>
    public void Move(char name) => _moved.Add(name);

    /// <summary>Gives one node another list; it is in force when time goes on.</summary>
    public void SetAt(char name, string members) => _lists[$"{name}"].Set(MembersOf(members));

    /// <summary>Gives all nodes another list, also those that are not on it.</summary>
    public void Set(string members)
    {
        foreach (string name in _nodes.Keys) _lists[name].Set(MembersOf(members));
    }

    /// <summary>The same, and waits until the change is over everywhere.</summary>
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

    /// <summary>Ends a node: nothing listens at its address any more.</summary>
    public async Task StopAsync(char name)
    {
        Transport.SetLink(MemberOf(name), InProcessLinkState.Refused);
        await this[name].DisposeAsync();
        _nodes.Remove($"{name}");
    }

    /// <summary>Sets the links between two sides, both ways.</summary>
    public void SetLinks(string side, string otherSide, InProcessLinkState link)
    {
        foreach ((Member one, Member other) in MembersOf(side).SelectMany(_ => MembersOf(otherSide), ValueTuple.Create))
        {
            Transport.SetLink(one, other, link);
            Transport.SetLink(other, one, link);
        }
    }

    /// <summary>Cuts a node off from others, and waits until all of them know it.</summary>
    public Task CutOffAsync(char node, string others)
    {
        SetLinks($"{node}", others, InProcessLinkState.Silent);
        return Task.WhenAll(others.SelectMany(other =>
            new[] { this[node].PingAsync($"{other}"), this[other].PingAsync($"{node}") }));
    }

    public Task PassAsync(double milliseconds) => Task.Delay(TimeSpan.FromMilliseconds(milliseconds), Time);

    public Task SetAsync(char name, CacheKey key, string value) =>
        On(name).SetAsync(key, new CacheValue(Encoding.ASCII.GetBytes(value)) { Tags = ["tag"] }).AsTask();

    public async Task<string?> GetAsync(char name, CacheKey key) => TextOf(await On(name).GetIfPresentAsync(key));

    public static string? TextOf(CacheEntry? entry) =>
        entry is { } found ? Encoding.ASCII.GetString(found.Value.Span) : null;

    /// <summary>What a node has of a key itself, whether or not it owns it; null = nothing.</summary>
    public string? KeptAt(char name, CacheKey key) =>
        this[name].GetLocalGroup(PinyonNodeOptions.DefaultGroup).Lookup(key) is { State: EntryState.Found } found
            ? Encoding.ASCII.GetString(found.Value.Span)
            : null;

    /// <summary>Each slot has one holder, the one that the table names.</summary>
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

    /// <summary>Capital letters have a weight of 0.</summary>
    private Member[] MembersOf(string names) => [.. names.Select(name =>
    {
        Member member = MemberOf(name) with { RunId = _instances.GetValueOrDefault(name) };
        return char.IsUpper(name) ? new Member(member.Name, $"{member.Address}", weight: 0) : member;
    })];
}
