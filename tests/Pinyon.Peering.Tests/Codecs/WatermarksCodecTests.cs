using System.Buffers;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Connections;

namespace Pinyon.Peering.Tests.Codecs;

public sealed class WatermarksCodecTests
{
    private static readonly GroupWatermarks Watermarks = new("pine", 0x11, 0x22, [new(0x33, 0x44), new(0x55, 0x66)])
    {
        Prefixes = [new([0x77, 0x88], 0x99)],
    };

    [Fact]
    public void Tag_and_prefix_watermarks_encode_to_the_expected_bytes() =>
        Convert.ToHexString(BytesOf(Watermarks)).ShouldBe(string.Concat(
            "1000", "1100000000000000", "2200000000000000", // header length, watermarks of the group and other tags
            "39000000", "0400", "70696E65", "02000000",              // length of the meta part, group, number of tags
            "3300000000000000", "4400000000000000",
            "5500000000000000", "6600000000000000",
            "01000000", "02", "7788", "9900000000000000")); // number of prefixes, length, prefix, watermark

    [Fact]
    public void The_maximum_number_of_maximum_length_prefixes_fits_in_one_frame()
    {
        KeyValuePair<byte[], ulong> longest = new(new byte[CacheGroup.MaxPrefixLength], 7);
        byte[] bytes =
            BytesOf(Watermarks with { Prefixes = [.. Enumerable.Repeat(longest, GroupWatermarks.MaxPrefixes)] });

        WatermarksCodec.Read(bytes, out GroupWatermarks? read).ShouldBe(ProtocolError.None);

        bytes.Length.ShouldBeLessThan(FrameHeader.MaxMessageLength);
        read!.Prefixes.Count.ShouldBe(GroupWatermarks.MaxPrefixes);
        read.Prefixes.ShouldAllBe(prefix => prefix.Key.Length == CacheGroup.MaxPrefixLength && prefix.Value == 7);
    }

    [Fact]
    public void A_watermark_with_an_empty_prefix_is_rejected() =>
        WatermarksCodec.Read(BytesOf(Watermarks with { Prefixes = [new([], 7)] }), out _)
            .ShouldBe(ProtocolError.EmptyKey);

    [Theory]
    [InlineData(0)]
    [InlineData(GroupWatermarks.MaxTags)]
    public void Watermarks_survive_a_round_trip(int count)
    {
        KeyValuePair<ulong, ulong>[] tags =
            [.. Enumerable.Range(0, count).Select(i => KeyValuePair.Create((ulong)i, (ulong)(i + 1)))];

        WatermarksCodec.Read(BytesOf(Watermarks with { Tags = tags }), out GroupWatermarks? read)
            .ShouldBe(ProtocolError.None);

        (read!.Group, read.All, read.OtherTags).ShouldBe(("pine", 0x11UL, 0x22UL));
        read.Tags.ShouldBe(tags);
    }

    [Fact]
    public void A_message_that_is_truncated_or_has_a_trailing_byte_is_malformed()
    {
        byte[] bytes = BytesOf(Watermarks);
        for (int i = 0; i < bytes.Length; i++)
        {
            WatermarksCodec.Read(bytes.AsMemory(0, i), out _).ShouldBe(ProtocolError.Malformed, $"{i} bytes");
        }

        WatermarksCodec.Read((byte[])[.. bytes, 0], out _).ShouldBe(ProtocolError.Malformed);
    }

    [Theory]
    [InlineData(GroupWatermarks.MaxTags, ProtocolError.Malformed)]
    [InlineData(GroupWatermarks.MaxTags + 1, ProtocolError.TooManyItems)]
    public void A_message_that_declares_more_tags_than_it_contains_is_rejected(int count, object fault)
    {
        byte[] bytes = BytesOf(Watermarks);
        BitConverter.TryWriteBytes(bytes.AsSpan(28), count).ShouldBeTrue();

        WatermarksCodec.Read(bytes, out _).ShouldBe((ProtocolError)fault);
    }

    private static byte[] BytesOf(GroupWatermarks watermarks)
    {
        var bytes = new ArrayBufferWriter<byte>();
        WatermarksCodec.Write(watermarks, bytes);
        return bytes.WrittenSpan.ToArray();
    }
}
