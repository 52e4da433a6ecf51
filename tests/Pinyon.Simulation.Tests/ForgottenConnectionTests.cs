using Pinyon.Testing.InProcess;
using Pinyon.TestKit.Network;

namespace Pinyon.Simulation.Tests;

/// <summary>Tests a healthy owner whose established connections have become silent.</summary>
public sealed class ForgottenConnectionTests
{
    private readonly ManualTimeProvider _time = new();

    [Theory]
    [InlineData(10)]
    [InlineData(5_400)]
    public void A_read_reaches_the_owner_on_a_new_connection(int idleMilliseconds) => Run(
        idleMilliseconds, async (node, key) => (await GetGroup(node).GetAsync(key)).ShouldNotBeNull());

    [Theory]
    [InlineData(10)]
    [InlineData(5_400)]
    public void A_ping_reaches_the_owner_on_a_new_connection(int idleMilliseconds) => Run(
        idleMilliseconds, async (node, _) => (await node.PingAsync("owner")).ShouldBeTrue());

    [Fact]
    public void A_write_in_flight_has_an_unknown_outcome() => Run(idleMilliseconds: 10, async (node, key) =>
    {
        Task increment = GetGroup(node).IncrementAsync(key, 1).AsTask();
        await Task.WhenAny(increment);
        increment.Exception!.InnerException.ShouldBeOfType<CacheException>().Failure
            .ShouldBe(CacheFailure.OutcomeUnknown);
    });

    private static CacheGroup GetGroup(PinyonNode node) => node.GetGroup(PinyonNodeOptions.DefaultGroup);

    private void Run(int idleMilliseconds, Func<PinyonNode, string, Task> test) =>
        VirtualTimeContext.Run(_time, TimeSpan.FromMinutes(1), async () =>
        {
            var network = new SimulatedNetwork(_time, static () => TimeSpan.FromMilliseconds(1));
            Member[] members = [new("caller", "caller:1"), new("owner", "owner:1")];
            await using PinyonNode caller = Start(members[0], members, network);
            await using PinyonNode owner = Start(members[1], members, network);
            string key = Enumerable.Range(0, 100).Select(i => $"{i}").First(key => caller.GetOwner(key) == members[1]);
            await GetGroup(caller).IncrementAsync(key, 1_000);
            await Task.Delay(TimeSpan.FromMilliseconds(idleMilliseconds), _time);
            network.ForgetConnections();

            await test(caller, key);

            (await GetGroup(caller).IncrementAsync(key, 1)).ShouldBe(1_001);
        });

    private PinyonNode Start(Member member, Member[] members, SimulatedNetwork network)
    {
        var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = member.Name,
            Membership = new MutableMembership(members),
            Transport = network.CreateTransport(member, _time),
            MemoryBytes = 4 << 20,
            TimeProvider = _time,
        });
        network.Listen(member, node.Handler);
        return node;
    }
}
