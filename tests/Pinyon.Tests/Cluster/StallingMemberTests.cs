using Pinyon.Messages;
using Pinyon.Messages.Budget;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit.Network;

namespace Pinyon.Tests.Cluster;

/// <summary>One member is paused again and again. The nodes use real peer connections in virtual time.</summary>
public sealed class StallingMemberTests
{
    private const int Stalls = 6;

    private static readonly Member[] Members = [new("a", "a:1"), new("b", "b:1"), new("stalling", "stalling:1")];

    private readonly ManualTimeProvider _time = new();

    [Theory]
    [InlineData(1_600, 400, 0)]
    [InlineData(1_600, 1_000, 1)]
    [InlineData(2_000, 100, 1)]
    [Trait("Tier", "integration")]
    public void PlainRequests_ThroughTheOtherMembers_NeverFail(int stallMs, int gapMs, int replicas)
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
                else if (kind == 1) await group.SetAsync(key, new CacheValue(new byte[1]));
                else await group.RemoveAsync(key);
            }
            catch (CacheException exception)
            {
                failures.Add($"{start:ss.fff} to {_time.GetUtcNow():ss.fff}, kind {kind}: {exception.Message}");
            }
        }
    }

    private async Task StallAsync(SimulatedNetwork network, NodeTimeProvider clock, int stallMs, int gapMs)
    {
        await PassAsync(1_000);
        for (int i = 0; i < Stalls; i++)
        {
            clock.Freeze();
            SetLinks(InProcessLinkState.Held);
            await PassAsync(stallMs);
            SetLinks(InProcessLinkState.Up);
            clock.Thaw();
            await PassAsync(gapMs);
        }

        void SetLinks(InProcessLinkState state)
        {
            foreach (Member other in Members[..2])
            {
                network.SetLink(other, Members[2], state);
                network.SetLink(Members[2], other, state);
            }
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
            MemoryBytes = 16 << 20,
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
