using System.Text;
using Pinyon.Configuration;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit.Network;

namespace Pinyon.Simulation.Tests;

/// <summary>Tests a client whose established connections become silent, as behind a NAT, while new ones work.</summary>
public sealed class ForgottenClientTests
{
    private const int Sessions = 12;

    private static readonly Member Client = new("client", "client:1");

    /// <summary>Moments in the cycles of the keep-alive timer and of the heartbeat, in milliseconds.</summary>
    private static readonly int[] Moments = [3, 104, 255, 497, 502, 761, 8_606, 9_050, 9_507, 9_998];

    [Theory]
    [InlineData(1, 1)]
    [InlineData(3, 1)]
    [InlineData(3, 30)]
    [Trait("Tier", "integration")]
    public void Every_read_and_plain_write_succeeds(int servers, int latencyMilliseconds)
    {
        foreach (int moment in Moments)
        {
            new TestCluster(servers, latencyMilliseconds).Run(async cluster =>
            {
                await cluster.PassAsync(moment - (moment % 1_000));
                var end = Deadline.After(TimeSpan.FromSeconds(4), cluster.Time);
                var sessions = Task.WhenAll(Enumerable.Range(0, Sessions).Select(each => UseAsync(cluster, each, end)));
                await cluster.PassAsync(moment % 1_000);

                cluster.Network.ForgetConnections(Client);

                await sessions;
            });
        }

        static async Task UseAsync(TestCluster cluster, int session, Deadline end)
        {
            string key = $"session{session}";
            for (int round = 0; end.Remaining > TimeSpan.Zero; round++)
            {
                await cluster.PassAsync(17 * session);
                await SetAsync(cluster.AtClient, key, $"{round}");
                (await GetAsync(cluster.AtClient, key)).ShouldBe($"{round}");
                (await cluster.AtClient.TouchAsync(key)).ShouldNotBeNull();
                await cluster.AtClient.RemoveAsync(key);
                (await GetAsync(cluster.AtClient, key)).ShouldBeNull();
                await cluster.PassAsync(50);
            }
        }
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1_490)]
    public void A_first_attempt_that_arrives_after_its_retry_is_not_applied(int silenceMilliseconds) =>
        new TestCluster(servers: 1, latencyMilliseconds: 1).Run(async cluster =>
        {
            await SetAsync(cluster.AtClient, "key", "first");
            cluster.Network.ForgetConnections(Client);
            Task<string?> read = GetAsync(cluster.AtClient, "other");
            await cluster.PassAsync(silenceMilliseconds);
            await SetAsync(cluster.AtClient, "key", "retried");
            (await GetAsync(cluster.AtServer, "key")).ShouldBe("retried");
            await SetAsync(cluster.AtServer, "key", "later");

            cluster.Network.SetLink(Client, cluster.Servers[0], InProcessLinkState.Up);
            await cluster.PassAsync(100);

            cluster.FirstServer.Statistics.WritesPastDeadline.ShouldBe(1);
            (await GetAsync(cluster.AtServer, "key")).ShouldBe("later");
            (await read).ShouldBeNull();
        });

    [Fact]
    public void An_update_is_not_repeated() => new TestCluster(servers: 1, latencyMilliseconds: 1).Run(async cluster =>
    {
        await cluster.AtClient.IncrementAsync("key", 1_000);
        cluster.Network.ForgetConnections(Client);

        Task increment = cluster.AtClient.IncrementAsync("key", 1).AsTask();
        await Task.WhenAny(increment);

        increment.Exception!.InnerException.ShouldBeOfType<CacheException>().Failure
            .ShouldBe(CacheFailure.OutcomeUnknown);
        (await GetAsync(cluster.AtClient, "key")).ShouldBe("1000");
    });

    private static async Task SetAsync(CacheGroup group, string key, string value) =>
        await group.SetAsync(key, new CacheValue(Encoding.UTF8.GetBytes(value)));

    private static async Task<string?> GetAsync(CacheGroup group, string key) =>
        await group.GetAsync(key) is { } entry ? Encoding.UTF8.GetString(entry.Bytes.Span) : null;

    private sealed class TestCluster
    {
        private readonly List<PinyonNode> _nodes = [];

        public TestCluster(int servers, int latencyMilliseconds)
        {
            Network = new SimulatedNetwork(Time, () => TimeSpan.FromMilliseconds(latencyMilliseconds));
            Servers = [.. Enumerable.Range(1, servers).Select(number => new Member($"s{number}", $"s{number}:1"))];
        }

        public ManualTimeProvider Time { get; } = new();

        public SimulatedNetwork Network { get; }

        public Member[] Servers { get; }

        public PinyonNode FirstServer => _nodes[0];

        public CacheGroup AtServer => FirstServer.GetGroup(PinyonNodeOptions.DefaultGroup);

        public CacheGroup AtClient => _nodes[^1].GetGroup(PinyonNodeOptions.DefaultGroup);

        public Task PassAsync(int milliseconds) => Task.Delay(TimeSpan.FromMilliseconds(milliseconds), Time);

        public void Run(Func<TestCluster, Task> test) =>
            VirtualTimeContext.Run(Time, TimeSpan.FromMinutes(2), async () =>
            {
                try
                {
                    foreach (Member server in Servers) Network.Listen(server, Start(server, client: null).Handler);
                    await PassAsync(2_000);
                    await Start(Client, new ClientNodeOptions([Servers[0].Address])).JoinAsync();
                    await test(this);
                }
                finally
                {
                    foreach (PinyonNode node in _nodes) await node.DisposeAsync();
                }
            });

        private PinyonNode Start(Member member, ClientNodeOptions? client)
        {
            _nodes.Add(new PinyonNode(new PinyonNodeOptions
            {
                Name = member.Name,
                Membership = new MutableMembership(Servers),
                Client = client,
                WaitForJoin = client is not null,
                Transport = Network.CreateTransport(member, Time),
                MemoryBytes = 16 << 20,
                TimeProvider = Time,
            }));
            return _nodes[^1];
        }
    }
}
