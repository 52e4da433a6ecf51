using Pinyon.Configuration;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;
using Pinyon.TestKit.Network;

namespace Pinyon.Simulation.Tests;

/// <summary>Tests that the definition of an undeclared group arrives before its first large value.</summary>
public sealed class LargeValueAnnouncementTests
{
    private static readonly Member[] Members = [new("a", "a:1"), new("b", "b:1")];

    private readonly ManualTimeProvider _time = new();

    [Fact]
    [Trait("Tier", "integration")]
    public void A_large_value_sent_as_the_first_message_on_a_connection_is_replicated() =>
        VirtualTimeContext.Run(_time, TimeSpan.FromMinutes(1), async () =>
        {
            var network = new SimulatedNetwork(_time, () => TimeSpan.FromMilliseconds(1));
            await using PinyonNode a = Start(network, Members[0], PinyonNodeOptions.DefaultGroup);
            await using PinyonNode b = Start(network, Members[1], PinyonNodeOptions.DefaultGroup);
            await using PinyonNode client = Start(network, new Member("client", "client:1"), "pages");

            await client.GetGroup("pages").SetAsync("home", new CacheValue(new byte[200_000]));

            a.GetLocalGroup("pages").KeyReader.Contains("home").ShouldBeTrue();
            b.GetLocalGroup("pages").KeyReader.Contains("home").ShouldBeTrue();
        });

    private PinyonNode Start(SimulatedNetwork network, Member member, string group)
    {
        var node = new PinyonNode(new PinyonNodeOptions
        {
            Name = member.Name,
            Membership = new StaticMembership(Members),
            Client = Members.Contains(member) ? null : new ClientNodeOptions([Members[0].Address]),
            Transport = new SimulatedProcess(network.CreateTransport(member, _time)),
            MemoryBytes = 16 << 20,
            TimeProvider = _time,
            Groups = [new GroupOptions { Name = group, ReplicaCount = 1 }],
        });
        network.Listen(member, node.Handler);
        return node;
    }
}
