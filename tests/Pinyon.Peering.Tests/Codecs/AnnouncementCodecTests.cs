using System.Buffers;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;

namespace Pinyon.Peering.Tests.Codecs;

public sealed class AnnouncementCodecTests
{
    [Fact]
    public void An_announcement_survives_a_round_trip()
    {
        AnnouncementCodec.Read(BytesOf(groups: 2), out GroupAnnouncement? read).ShouldBe(ProtocolError.None);

        (read!.Member, read.RunId, read.Sequence, read.JoinedAt).ShouldBe(("node1", 1UL, 2UL, 3UL));
        read.IsClient.ShouldBeTrue();
        read.Groups["group-1"].IsDeclared.ShouldBeTrue();
        read.Groups["group-1"].Settings.ToArray().ShouldBe([-1L, 7L]);
    }

    [Fact]
    public void An_announcement_with_too_many_groups_is_rejected()
    {
        AnnouncementCodec.Read(BytesOf(GroupAnnouncement.MaxGroups), out _).ShouldBe(ProtocolError.None);
        AnnouncementCodec.Read(BytesOf(GroupAnnouncement.MaxGroups + 1), out _).ShouldBe(ProtocolError.TooManyItems);
    }

    [Fact]
    public void Reading_a_corrupt_announcement_never_throws()
    {
        var random = new Random(1);
        byte[] bytes = BytesOf(groups: 3);
        for (int i = 0; i < 5_000; i++)
        {
            ProtocolError error = AnnouncementCodec.Read(Damage.Of(bytes, random), out GroupAnnouncement? read);
            (read is null).ShouldBe(error is not ProtocolError.None);
        }
    }

    private static byte[] BytesOf(int groups)
    {
        var definitions = Enumerable.Range(0, groups).ToDictionary(
            i => $"group-{i}", _ => new GroupDefinition(IsDeclared: true, [-1, 7]), StringComparer.Ordinal);
        var writer = new ArrayBufferWriter<byte>();
        AnnouncementCodec.Write(
            new GroupAnnouncement("node1", 1, 2, definitions) { JoinedAt = 3, IsClient = true }, writer);
        return writer.WrittenSpan.ToArray();
    }
}
