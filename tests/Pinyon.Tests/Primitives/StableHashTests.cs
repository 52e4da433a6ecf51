using System.Text;
using Pinyon.Placement;

namespace Pinyon.Tests.Primitives;

/// <summary>Frozen vectors, computed by a second implementation: members of two versions must agree on them.</summary>
public sealed class StableHashTests
{
    [Theory]
    [InlineData("", 0xF52A15E9A9B5E89B)]
    [InlineData("a", 0x02C0BDBF481420F8)]
    [InlineData("foobar", 0x404DA9E3B74078C2)]
    [InlineData("node1", 0x831D1F0DA406FB96)]
    public void The_hash_of_a_known_text_never_changes(string text, ulong hash) =>
        StableHash.Of(Encoding.UTF8.GetBytes(text)).ShouldBe(hash);

    [Fact]
    public void The_hash_of_all_256_byte_values_never_changes()
    {
        byte[] bytes = [.. Enumerable.Range(0, 256).Select(value => (byte)value)];

        StableHash.Of(bytes).ShouldBe(0xEF2687F0D4371FE2);
    }

    [Theory]
    [InlineData("node1", 0, 0xAFFF3EC1)]
    [InlineData("node1", 1, 0xF6F62B4E)]
    [InlineData("node2", 0, 0xBAB0BCE4)]
    [InlineData("松鸦", 511, 0xAC61BD82)]
    public void The_ring_points_of_a_member_never_change(string member, int point, uint expected) =>
        HashRing.PointOf(member, point).ShouldBe(expected);

    [Fact]
    public void The_longest_member_name_still_gets_distinct_ring_points()
    {
        string name = new('松', 255);

        HashRing.PointOf(name, 1).ShouldNotBe(HashRing.PointOf(name, 2));
    }
}
