using Pinyon.Membership.Gossip;
using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Tests.Membership.Gossip;

/// <summary>Tests the limits on the state that other members can make a node store.</summary>
public sealed class GossipLimitsTests
{
    /// <summary>The cluster ID of the node under test, which is its run ID.</summary>
    private const ulong ClusterId = 1;

    private static readonly GossipPeer Sender = new(new HostPort("10.0.0.2", 1), "sender", 2);

    private readonly GossipNode _node = new(new Member("self", "10.0.0.1:1") { RunId = 1 }, 1, [], new Random(1), 0);

    [Fact]
    [Trait("Tier", "integration")]
    public void The_member_table_stops_growing_at_the_member_limit()
    {
        for (int i = 0; i < 110; i++)
        {
            _node.Receive(
                new GossipMessage(GossipMessageType.Rumors)
                {
                    From = Sender,
                    ClusterId = ClusterId,
                    Rumors = [.. Enumerable.Range(i * 100, 100).Select(n => new Rumor(new Member($"n{n}", "a:1"), 1))],
                },
                0);
        }

        _node.Members.Count().ShouldBe(MemberTable.MaxMembers);
    }

    [Fact]
    public void Repeated_cluster_merges_evict_the_oldest_cluster_ID()
    {
        var identity = new ClusterIdentity(ClusterId);

        for (ulong id = 2; id <= 1_000; id++) identity.Merge(id);

        identity.Includes(2).ShouldBeFalse();
        identity.Includes(1_000).ShouldBeTrue();
    }

    [Fact]
    public void The_seed_list_forgets_the_oldest_of_many_answering_processes()
    {
        var seeds = new SeedList([new HostPort("seed", 1)], new HostPort("10.0.0.1", 1));

        for (ulong runId = 1; runId <= 1_000; runId++)
        {
            GossipPeer from = Sender with { RunId = runId };
            seeds.RecordAnswer(new GossipMessage(GossipMessageType.Introduction) { From = from, Sequence = 1 });
        }

        seeds.Contains(Sender with { RunId = 1 }).ShouldBeFalse();
        seeds.Contains(Sender with { RunId = 1_000 }).ShouldBeTrue();
    }

    [Fact]
    public void The_rumor_queue_stays_bounded_when_rumors_arrive_faster_than_they_are_sent()
    {
        var table = new MemberTable();
        var queue = new RumorQueue(table);

        for (ulong incarnation = 1; incarnation <= 3 * MemberTable.MaxMembers; incarnation++)
        {
            var rumor = new Rumor(new Member("restless", "10.0.0.3:1"), incarnation);
            table.Apply(rumor, 0);
            queue.Add(rumor);
        }

        queue.Count.ShouldBeInRange(1, MemberTable.MaxMembers + 1);
    }

    [Fact]
    public void Indirect_ping_requests_beyond_the_pending_limit_are_dropped()
    {
        var rumor = new Rumor(new Member("subject", "10.0.0.3:1"), 1);
        Learn(rumor);

        Ask(FailureDetector.MaxRelays + 10).ShouldBe(FailureDetector.MaxRelays);
        _node.Tick(GossipParameters.ProbeTimeout).Count(sent => sent.Message.Kind is GossipMessageType.Nack)
            .ShouldBe(FailureDetector.MaxRelays, "it says that the subject did not answer");
        Ask(10).ShouldBe(10);
    }

    [Fact]
    public void A_flapping_member_does_not_starve_other_members_of_pings()
    {
        for (ulong i = 1; i <= 200; i++)
        {
            MemberState state = i % 2 == 0 ? MemberState.Dead : MemberState.Alive;
            Learn(new Rumor(new Member("restless", "10.0.0.3:1") { State = state }, i));
        }

        Learn(new Rumor(new Member("restless", "10.0.0.3:1"), 201));
        Learn(new Rumor(new Member("quiet", "10.0.0.4:1"), 1));

        List<string> pinged = [];
        for (long now = 0; now < 10_000; now += GossipParameters.TickInterval)
        {
            foreach (OutgoingGossip sent in _node.Tick(now).Where(sent => sent.Message.Kind is GossipMessageType.Ping))
            {
                pinged.Add(sent.To.Name);
                _node.Receive(
                    new GossipMessage(GossipMessageType.Ack)
                    {
                        From = sent.To,
                        ClusterId = ClusterId,
                        Subject = sent.To.Name,
                        Sequence = sent.Message.Sequence,
                    },
                    now);
            }
        }

        pinged.Count(name => name == "quiet").ShouldBeGreaterThanOrEqualTo(4, string.Join(' ', pinged));
    }

    [Theory]
    [InlineData(60_000, 0)]
    [InlineData(0, 60_000)]
    public void A_rumor_with_oversized_text_is_rejected_as_malformed(int accuser, int zone)
    {
        // Such a rumor would fill every message that spreads it, and the memory of all members.
        Member subject = new("subject", "10.0.0.3:1") { Zone = new string('x', zone) };

        Read(new Rumor(subject, 1, new string('x', accuser))).ShouldBe(GossipError.Malformed);
    }

    [Fact]
    public void A_rumor_with_invalid_UTF8_is_rejected_as_malformed()
    {
        // Each invalid byte would become three bytes when the rumor is encoded again.
        byte[] bytes = Write(new Rumor(new Member("subject", "10.0.0.3:1") { Zone = "east" }, 1));
        bytes.AsSpan(bytes.AsSpan().IndexOf("east"u8), 4).Fill(0xFF);

        GossipCodec.Read(bytes, out _).ShouldBe(GossipError.Malformed);
    }

    private static byte[] Write(Rumor rumor) =>
        GossipCodec.Write(new GossipMessage(GossipMessageType.Rumors) { From = Sender, Rumors = [rumor] });

    private static GossipError Read(Rumor rumor) => GossipCodec.Read(Write(rumor), out _);

    private void Learn(Rumor rumor) => _node.Receive(
        new GossipMessage(GossipMessageType.Rumors) { From = Sender, ClusterId = ClusterId, Rumors = [rumor] }, 0);

    private int Ask(int count) => Enumerable.Range(1, count).Sum(sequence =>
        _node.Receive(
            new GossipMessage(GossipMessageType.PingRequest)
            {
                From = Sender,
                ClusterId = ClusterId,
                Subject = "subject",
                Sequence = (uint)sequence,
            },
            0).Count(sent => sent.Message.Kind is GossipMessageType.Ping));
}
