using Pinyon.Messages;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.TestKit.Network;

namespace Pinyon.Tests.Cluster;

/// <summary>One member is paused or slow. The nodes use real peer connections in virtual time.</summary>
public sealed class StallingMemberTests
{
    private const int Stalls = 6;

    private static readonly Member[] Members = [new("a", "a:1"), new("b", "b:1"), new("stalling", "stalling:1")];

    private readonly ManualTimeProvider _time = new();

    [Theory]
    [InlineData(1_600, 400, 0, 1)]
    [InlineData(1_600, 1_000, 1, 1)]
    [InlineData(2_000, 100, 1, 1)]
    [InlineData(1_600, 400, 0, 100_000)]
    [InlineData(1_600, 1_000, 1, 100_000)]
    [InlineData(1_600, 400, 1, 300_000)]
    [Trait("Tier", "integration")]
    public void Gets_sets_and_removes_through_healthy_members_never_fail(
        int stallMs, int gapMs, int replicas, int length)
    {
        List<string> failures = [];
        var random = new Random(1);
        VirtualTimeContext.Run(_time, TimeSpan.FromMinutes(10), async () =>
        {
            var network = new SimulatedNetwork(_time, () => TimeSpan.FromMicroseconds(random.Next(100, 1_000)));
            var clock = new NodeTimeProvider(_time);
            await using PinyonNode a = Start(network, Members[0], _time, replicas);
            await using PinyonNode b = Start(network, Members[1], _time, replicas);
            await using PinyonNode stalling = Start(network, Members[2], clock, replicas);

            Task stalls = StallAsync(network, clock, stallMs, gapMs);
            List<Task> requests = [];
            while (!stalls.IsCompleted)
            {
                requests.Add(RequestAsync(random.Next(2) == 0 ? a : b, $"key-{random.Next(100)}", random.Next(3)));
                await PassAsync(random.Next(1, 40));
            }

            await Task.WhenAll([stalls, .. requests]);
        });
        failures.ShouldBeEmpty();

        async Task RequestAsync(PinyonNode node, CacheKey key, int kind)
        {
            CacheGroup group = node.GetGroup(PinyonNodeOptions.DefaultGroup);
            DateTimeOffset start = _time.GetUtcNow();
            try
            {
                if (kind == 0) await group.GetIfPresentAsync(key);
                else if (kind == 1) await group.SetAsync(key, new CacheValue(new byte[length]));
                else await group.RemoveAsync(key);
            }
            catch (CacheException exception)
            {
                failures.Add($"{start:ss.fff} to {_time.GetUtcNow():ss.fff}, kind {kind}: {exception.Message}");
            }
        }
    }

    // At 100 MB/s, the last moment of each length is when the last data frame has been sent but has not arrived.
    [Theory]
    [InlineData(100_000, 0)]
    [InlineData(100_000, 2)]
    [InlineData(100_000, 3)]
    [InlineData(2_000_000, 0)]
    [InlineData(2_000_000, 5)]
    [InlineData(2_000_000, 21)]
    [InlineData(20_000_000, 0)]
    [InlineData(20_000_000, 100)]
    [InlineData(20_000_000, 201)]
    [Trait("Tier", "integration")]
    public void A_large_write_to_a_frozen_owner_fails_over_and_is_not_applied_late(int length, int freezeAtMs) =>
        RunWithIdleLink(bytesPerSecond: 100e6, async (network, clock, writer, owner, key) =>
        {
            CacheGroup group = writer.GetGroup(PinyonNodeOptions.DefaultGroup);
            Task write = WriteAsync();
            await PassAsync(freezeAtMs);
            clock.Freeze();
            SetLinks(network, InProcessLinkState.Held);
            await write;
            writer.Statistics.LinksDown.ShouldBe(1);

            // The owner reads the first attempt, but cannot yet learn about the second.
            clock.Thaw();
            network.SetLink(Members[0], Members[2], InProcessLinkState.Up);
            await PassAsync(50);
            owner.GetLocalGroup(PinyonNodeOptions.DefaultGroup).KeyReader.Contains(key).ShouldBeFalse();

            SetLinks(network, InProcessLinkState.Up);
            await PassAsync(5_000);
            (await group.GetIfPresentAsync(key)).ShouldNotBeNull().Bytes.Length.ShouldBe(length);

            async Task WriteAsync() => await group.SetAsync(key, new CacheValue(new byte[length]));
        });

    [Theory]
    [InlineData(1_000_000, 1e6)]
    [InlineData(2_000_000, 1e6)]
    [InlineData(2 << 20, 1e6)]
    [InlineData(2_500_000, 1e6)]
    [InlineData(1_700_000, 0.7e6)]
    [InlineData(20_000_000, 10e6)]
    public void A_large_write_succeeds_over_a_slow_link(int length, double bytesPerSecond) =>
        RunWithIdleLink(bytesPerSecond, async (_, _, writer, owner, key) =>
        {
            await writer.GetGroup(PinyonNodeOptions.DefaultGroup).SetAsync(key, new CacheValue(new byte[length]));

            owner.GetLocalGroup(PinyonNodeOptions.DefaultGroup).KeyReader.Contains(key).ShouldBeTrue();
        });

    // A write is valid for the shortest time if its connection is open but has been silent.
    private void RunWithIdleLink(
        double bytesPerSecond, Func<SimulatedNetwork, NodeTimeProvider, PinyonNode, PinyonNode, CacheKey, Task> test) =>
        VirtualTimeContext.Run(_time, TimeSpan.FromMinutes(10), async () =>
        {
            var network =
                new SimulatedNetwork(_time, () => TimeSpan.FromMilliseconds(1)) { BytesPerSecond = bytesPerSecond };
            var clock = new NodeTimeProvider(_time);
            await using PinyonNode a = Start(network, Members[0], _time, replicas: 0);
            await using PinyonNode b = Start(network, Members[1], _time, replicas: 0);
            await using PinyonNode owner = Start(network, Members[2], clock, replicas: 0);
            await PassAsync(1_000);
            CacheKey key = Enumerable.Range(0, 100).Select(i => new CacheKey($"key-{i}"))
                .First(each => a.GetOwner(each).Name == Members[2].Name);
            await a.GetGroup(PinyonNodeOptions.DefaultGroup).RemoveAsync(key);
            await PassAsync(700);
            await test(network, clock, a, owner, key);
        });

    private async Task StallAsync(SimulatedNetwork network, NodeTimeProvider clock, int stallMs, int gapMs)
    {
        await PassAsync(1_000);
        for (int i = 0; i < Stalls; i++)
        {
            clock.Freeze();
            SetLinks(network, InProcessLinkState.Held);
            await PassAsync(stallMs);
            SetLinks(network, InProcessLinkState.Up);
            clock.Thaw();
            await PassAsync(gapMs);
        }
    }

    private static void SetLinks(SimulatedNetwork network, InProcessLinkState state)
    {
        foreach (Member other in Members[..2])
        {
            network.SetLink(other, Members[2], state);
            network.SetLink(Members[2], other, state);
        }
    }

    private Task PassAsync(int milliseconds) => Task.Delay(TimeSpan.FromMilliseconds(milliseconds), _time);

    private static PinyonNode Start(SimulatedNetwork network, Member member, TimeProvider time, int replicas)
    {
        var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = member.Name,
            Membership = new StaticMembership(Members),
            Transport = new AwaitingTransport(network.CreateTransport(member, time)),
            MemoryBytes = 256 << 20,
            TimeProvider = time,
            Groups = [new GroupOptions { Name = PinyonNodeOptions.DefaultGroup, ReplicaCount = replicas }],
        });
        network.Listen(member, node.Handler);
        return node;
    }

    /// <summary>Awaits each reply, so that the node continues in virtual time instead of on the thread pool.</summary>
    private sealed class AwaitingTransport(IPeerTransport inner) : IPeerTransport
    {
        public MessageBudgets Budgets => inner.Budgets;

        public IPeer Connect(Member member, IPeerObserver? observer = null) =>
            new AwaitingPeer(inner.Connect(member, observer));
    }

    private sealed class AwaitingPeer(IPeer inner) : IPeer
    {
        public TimeSpan? TimeUntilUnresponsive => inner.TimeUntilUnresponsive;

        public async ValueTask<PeerReply> SendAsync(
            PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken) =>
            await inner.SendAsync(request, timeout, cancellationToken);

        public void Dispose() => inner.Dispose();
    }
}
