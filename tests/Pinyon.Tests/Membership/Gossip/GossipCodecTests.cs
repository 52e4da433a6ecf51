using Pinyon.Membership.Gossip.Messages;

namespace Pinyon.Tests.Membership.Gossip;

public sealed class GossipCodecTests
{
    private static readonly GossipMessage Message = new(GossipMessageType.PingRequest)
    {
        From = new GossipPeer(new HostPort("10.0.0.1", 7946), "one", 17),
        ClusterId = 18,
        Facts = JoinFacts.IsFounder,
        SeedHashes = [19, 20],
        TableChecksum = 99,
        Sequence = 5,
        Subject = "two",
        Rumors =
        [
            new Rumor(new Member("zwei", "[::1]:80", 7)
            {
                State = MemberState.Suspect,
                RunId = ulong.MaxValue,
                ProtocolVersion = 3,
                Zone = "east",
            }, 12, "one"),
            new Rumor(new Member("drei", "c.test:1"), 0),
        ],
    };

    [Fact]
    public void A_message_round_trips_through_Write_and_Read()
    {
        byte[] bytes = GossipCodec.Write(Message);

        GossipCodec.Read(bytes, out GossipMessage? read).ShouldBe(GossipError.None);

        (read! with { Rumors = [], SeedHashes = [] }).ShouldBe(Message with { Rumors = [], SeedHashes = [] });
        read.SeedHashes.ShouldBe(Message.SeedHashes);
        read.Rumors.Select(rumor => rumor.Member).ShouldBe(Message.Rumors.Select(rumor => rumor.Member));
        read.Rumors.Select(rumor => rumor.Incarnation).ShouldBe([12UL, 0UL]);
        read.Rumors.Select(rumor => rumor.Accuser).ShouldBe(["one", ""]);
    }

    [Theory]
    [InlineData(2, 3, GossipError.UnsupportedVersion)]
    [InlineData(0, 0, GossipError.UnsupportedVersion)]
    [InlineData(0, 2, GossipError.None)]
    public void A_message_is_readable_only_if_the_protocol_version_ranges_overlap(
        byte oldest, byte newest, object expected)
    {
        byte[] bytes = GossipCodec.Write(Message);
        (bytes[2], bytes[3]) = (oldest, newest);

        GossipCodec.Read(bytes, out _).ShouldBe((GossipError)expected);
    }

    [Fact]
    public void Read_skips_fields_added_by_newer_protocol_versions()
    {
        byte[] bytes = GossipCodec.Write(Message with { Rumors = [] });
        byte[] longer = [.. bytes, 1, 2, 3];
        longer[0] += 3;

        GossipCodec.Read(longer, out GossipMessage? read).ShouldBe(GossipError.None);

        read!.Subject.ShouldBe("two");
        read.Rumors.ShouldBeEmpty();
    }

    [Fact]
    public void A_truncated_message_is_rejected_or_has_fewer_rumors()
    {
        byte[] bytes = GossipCodec.Write(Message);
        for (int length = 0; length < bytes.Length; length++)
        {
            GossipError fault = GossipCodec.Read(bytes.AsSpan(0, length), out GossipMessage? read);
            if (fault is GossipError.None) read!.Rumors.Count.ShouldBeLessThan(Message.Rumors.Count);
        }
    }

    [Fact]
    public void Read_never_throws_on_corrupt_bytes()
    {
        var random = new Random(1);
        byte[] good = GossipCodec.Write(Message);
        int faults = 0;
        for (int i = 0; i < 100_000; i++)
        {
            byte[] bytes = i % 2 == 0 ? [.. good] : new byte[random.Next(300)];
            if (i % 2 == 1) random.NextBytes(bytes);
            else bytes[random.Next(bytes.Length)] = (byte)random.Next(256);
            GossipError fault = GossipCodec.Read(bytes, out GossipMessage? read);
            (read is null).ShouldBe(fault is not GossipError.None);
            faults += fault is GossipError.None ? 0 : 1;
        }

        faults.ShouldBeGreaterThan(60_000);
        GossipCodec.Read(new byte[GossipCodec.MaxLength + 1], out _).ShouldBe(GossipError.Malformed);
    }
}
