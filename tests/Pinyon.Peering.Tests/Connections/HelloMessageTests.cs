using System.Text;
using Pinyon.Messages;
using Pinyon.Peering.Connections;

namespace Pinyon.Peering.Tests.Connections;

public sealed class HelloMessageTests
{
    private static readonly HelloMessage Hello = new(
        new PeerHello("nödé", ulong.MaxValue - 1, 77) { MinVersion = 2, MaxVersion = 65_535, Zone = "öst" },
        "Not today.")
    {
        ClusterName = "shop",
        RecipientName = "node2",
        RecipientRunId = 5,
        RecipientAddress = 6,
        ListsOtherMembers = true,
    };

    [Fact]
    public void A_hello_is_complete_only_when_its_last_byte_arrives()
    {
        byte[] bytes = Hello.ToBytes();

        for (int length = 0; length < bytes.Length; length++)
        {
            HelloMessage.Read(bytes.AsSpan(0, length), out _, out _)
                .ShouldBe(FrameReadStatus.NeedMoreData, $"{length} bytes");
        }

        HelloMessage.Read([.. bytes, 1, 2, 3], out HelloMessage? read, out int taken)
            .ShouldBe(FrameReadStatus.Complete);
        read.ShouldBe(Hello);
        taken.ShouldBe(bytes.Length);
    }

    [Fact]
    public void Hello_fields_from_a_newer_version_are_skipped()
    {
        byte[] bytes = [.. Hello.ToBytes(), 9, 9, 9];
        bytes[16] += 3;

        HelloMessage.Read(bytes, out HelloMessage? read, out int taken).ShouldBe(FrameReadStatus.Complete);

        read.ShouldBe(Hello);
        taken.ShouldBe(bytes.Length);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    [InlineData(8)]
    [InlineData(17)]
    public void Missing_hello_fields_read_as_zero_or_empty(int length)
    {
        byte[] bytes = Hello.ToBytes()[..(18 + length)];
        bytes[16] = (byte)length;
        bytes[17] = 0;

        HelloMessage.Read(bytes, out HelloMessage? read, out _).ShouldBe(FrameReadStatus.Complete);

        read.ShouldBe(new HelloMessage(new PeerHello("", length < 8 ? 0 : ulong.MaxValue - 1, length < 16 ? 0 : 77UL)
        {
            MinVersion = 2,
            MaxVersion = 65_535,
        })
        { ClusterName = "" });
    }

    [Theory]
    [InlineData("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")]
    [InlineData("pinyon, peer")]
    [InlineData("x")]
    public void Input_that_is_not_a_hello_is_rejected_at_its_first_wrong_byte(string text) =>
        HelloMessage.Read(Encoding.ASCII.GetBytes(text), out _, out _).ShouldBe(FrameReadStatus.Invalid);

    [Theory]
    [InlineData(1, 1, 1, 1, 1)]
    [InlineData(1, 3, 2, 5, 3)]
    [InlineData(2, 5, 1, 3, 3)]
    [InlineData(1, 2, 3, 4, null)]
    [InlineData(3, 4, 1, 2, null)]
    public void Negotiation_picks_the_highest_common_protocol_version(
        int oldest, int newest, int others, int newestOther, int? common)
    {
        PeerHello one = PeerHello.Unknown with { MinVersion = oldest, MaxVersion = newest };
        PeerHello other = PeerHello.Unknown with { MinVersion = others, MaxVersion = newestOther };

        HelloMessage.NegotiateVersion(one, other).ShouldBe(common);
    }
}
