using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Values;

namespace Pinyon.Peering.Tests.Codecs;

/// <summary>Tests messages whose single large value follows as a stream.</summary>
public sealed class StreamedMessageTests
{
    private const int LargeLength = 100_000;

    [Fact]
    public void A_decoded_message_exposes_its_large_value_as_a_stream()
    {
        using var value = new Following(LargeLength);
        var request = new PeerRequest(
            PeerOperation.Set, "g", new PeerHeader(1, 2, false, 3), [new PeerItem("k") { Stream = value }]);
        var reply = new PeerReply(1, 2, [new PeerResult(PeerStatus.Found) { Stream = value }]);

        RequestCodec.Read(Messages.BytesOf(request), value, out PeerRequest? asked).ShouldBe(ProtocolError.None);
        ReplyCodec.Read(Messages.BytesOf(reply), value, out PeerReply? answered).ShouldBe(ProtocolError.None);

        asked!.Items[0].Stream.ShouldBeSameAs(value);
        answered!.Results[0].Stream.ShouldBeSameAs(value);
        (asked.Items[0].Length, answered.Results[0].Length).ShouldBe((LargeLength, LargeLength));
    }

    [Theory]
    [InlineData(LargeLength - 1)]
    [InlineData(LargeLength + 1)]
    [InlineData(0)]
    public void A_message_is_malformed_if_its_stream_has_a_different_length(int follows)
    {
        using var value = new Following(LargeLength);
        using var other = new Following(follows);
        byte[] bytes = Messages.BytesOf(new PeerReply(1, 2, [new PeerResult(PeerStatus.Found) { Stream = value }]));

        ReplyCodec.Read(bytes, other, out PeerReply? read).ShouldBe(ProtocolError.Malformed);

        read.ShouldBeNull();
        ReplyCodec.Read(bytes, out _).ShouldBe(ProtocolError.Malformed, "nothing follows");
    }

    [Fact]
    public void A_message_is_malformed_if_an_undeclared_stream_follows_it()
    {
        using var value = new Following(LargeLength);
        byte[] bytes = Messages.BytesOf(new PeerReply(1, 2, [new PeerResult(PeerStatus.NotFound)]));

        ReplyCodec.Read(bytes, value, out _).ShouldBe(ProtocolError.Malformed);
    }

    /// <summary>
    /// The core library reads a stream only from the first item. A stream in any other item would be lost.
    /// </summary>
    [Fact]
    public void A_message_is_malformed_if_a_streamed_value_is_not_its_only_item()
    {
        using var value = new Following(LargeLength);
        var header = new PeerHeader(1, 2, false, 3);
        var item = new PeerItem("k") { Stream = value };
        var result = new PeerResult(PeerStatus.Found) { Stream = value };

        byte[] request = Messages.BytesOf(new PeerRequest(PeerOperation.Set, "g", header, [item, new PeerItem("l")]));
        byte[] reply = Messages.BytesOf(new PeerReply(1, 2, [new PeerResult(PeerStatus.NotFound), result]));

        RequestCodec.Read(request, value, out _).ShouldBe(ProtocolError.Malformed);
        ReplyCodec.Read(reply, value, out _).ShouldBe(ProtocolError.Malformed);
    }

    private sealed class Following(int length) : ValueStream(length)
    {
        protected override ValueTask<int> ReadNextAsync(
            Memory<byte> destination, CancellationToken cancellationToken) => new(destination.Length);
    }
}
