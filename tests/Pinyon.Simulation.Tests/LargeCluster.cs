using System.Buffers;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Testing.InProcess;

namespace Pinyon.Simulation.Tests;

/// <summary>Many nodes with one replica, in virtual time and 1 ms apart, whose messages are counted.</summary>
internal sealed class LargeCluster : IAsyncDisposable
{
    private readonly ManualTimeProvider _time;
    private readonly InProcessTransport _network;
    private readonly MutableMembership _members;
    private readonly ArrayBufferWriter<byte> _encoded = new();
    private int _started;
    private long _statuses;

    private LargeCluster(ManualTimeProvider time, int size)
    {
        _time = time;
        _network = new InProcessTransport(time)
        {
            Latency = CountMessage,
            BeforeDelivery = MeasureRequestAsync,
        };
        Member[] founders = CreateMembers(size);
        _members = new MutableMembership(founders);
        Nodes = [.. founders.Select(member => Start(member, joins: false))];
    }

    /// <summary>The nodes that have joined and are not leaving, oldest first.</summary>
    public List<PinyonNode> Nodes { get; }

    /// <summary>The number of requests and replies between nodes, including pings and lease renewals.</summary>
    public long Messages { get; private set; }

    /// <summary>The encoded size of all requests, in bytes.</summary>
    public long RequestBytes { get; private set; }

    public static void Run(int size, Func<LargeCluster, Task> test)
    {
        var time = new ManualTimeProvider();
        VirtualTimeContext.Run(time, TimeSpan.FromMinutes(10), async () =>
        {
            await using var cluster = new LargeCluster(time, size);
            await test(cluster);
        });
    }

    public Task PassAsync(int milliseconds) => Task.Delay(TimeSpan.FromMilliseconds(milliseconds), _time);

    /// <summary>Starts nodes in quick succession, and waits until all slots have moved.</summary>
    public async Task AddAsync(int count)
    {
        await Task.WhenAll(CreateMembers(count).Select(async (member, index) =>
        {
            await PassAsync(20 * index);
            _members.Set([.. _members.Current.Members, member]);
            PinyonNode node = Start(member, joins: true);
            await node.JoinAsync();
            Nodes.Add(node);
        }));
        await SettleAsync();
    }

    /// <summary>Lets the oldest nodes leave at once, and waits until all slots have moved.</summary>
    public async Task RemoveAsync(int count)
    {
        PinyonNode[] leaving = [.. Nodes.Take(count)];
        Nodes.RemoveRange(0, count);
        await Task.WhenAll(leaving.Select(async node =>
        {
            await node.LeaveAsync();
            _members.Set([.. _members.Current.Members.Where(member => member.Name != node.Self.Name)]);
            await PassAsync(500);
            _network.SetLink(node.Self, InProcessLinkState.Refused);
            await node.DisposeAsync();
        }));
        await SettleAsync();
    }

    /// <summary>Waits until no node has sent a slot status for two seconds.</summary>
    public async Task WaitForStatusesAsync()
    {
        for (long before = -1; before != _statuses; await PassAsync(2_000)) before = _statuses;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (PinyonNode node in Nodes) await node.DisposeAsync();
    }

    private async Task SettleAsync()
    {
        while (!Nodes.TrueForAll(IsSettled)) await PassAsync(100);

        bool IsSettled(PinyonNode node) => node.Members.Length == Nodes.Count
            && node.Statistics is { UnderReplicatedSlots: 0, Migration: { SlotsImporting: 0, SlotsMigrating: 0 } };
    }

    private Member[] CreateMembers(int count) =>
        [.. Enumerable.Range(0, count).Select(_ => $"node{_started++}").Select(name => new Member(name, $"{name}:1"))];

    private PinyonNode Start(Member member, bool joins)
    {
        var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = member.Name,
            Membership = _members,
            Transport = _network.CreateSender(member, _time),
            MemoryBytes = 4 << 20,
            TimeProvider = _time,
            Groups = [new GroupOptions { Name = PinyonNodeOptions.DefaultGroup, ReplicaCount = 1 }],
            WaitForJoin = joins,
        });
        _network.Listen(member, node.Handler);
        return node;
    }

    private TimeSpan CountMessage()
    {
        Messages++;
        return TimeSpan.FromMilliseconds(1);
    }

    private ValueTask MeasureRequestAsync(Member receiver, PeerRequest request)
    {
        if (request.Operation is PeerOperation.ExchangeSlotStatus) _statuses++;
        _encoded.ResetWrittenCount();
        RequestCodec.Write(request, _encoded);
        RequestBytes += _encoded.WrittenCount;
        return default;
    }
}
