using System.Text;
using Pinyon.Values;

namespace Pinyon.Tests.Placement;

public sealed class KeySlotTests
{
    [Theory]
    [InlineData("", 0)]
    [InlineData("foo", 12182)]
    [InlineData("bar", 5061)]
    [InlineData("hello", 866)]
    [InlineData("123456789", 12739)]
    public void Keys_map_to_the_same_slots_as_in_Redis_Cluster(string key, int slot) => SlotOf(key).ShouldBe(slot);

    [Theory]
    [InlineData("{user1000}.following", "user1000")]
    [InlineData("{user1000}.followers", "user1000")]
    [InlineData("before{tag}after", "tag")]
    [InlineData("foo{{bar}}zap", "{bar")]
    [InlineData("foo{bar}{zap}", "bar")]
    [InlineData("}{a}", "a")]
    [InlineData("{松}", "松")]
    public void Only_the_hash_tag_determines_the_slot_of_a_tagged_key(string key, string tag) =>
        SlotOf(key).ShouldBe(SlotOf(tag));

    [Theory]
    [InlineData("foo{}{bar}")]
    [InlineData("{}")]
    [InlineData("{bar")]
    [InlineData("bar}")]
    [InlineData("}bar{")]
    [InlineData("{")]
    public void The_whole_key_is_hashed_if_its_hash_tag_is_missing_or_empty(string key)
    {
        byte[] bytes = Encoding.UTF8.GetBytes(key);

        KeySlot.Of(bytes, useHashTags: true).ShouldBe(Crc16.Compute(bytes) % 16384);
    }

    [Fact]
    public void The_whole_key_is_hashed_when_hash_tags_are_disabled() =>
        KeySlot.Of("{tag}key"u8, useHashTags: false).ShouldBe(Crc16.Compute("{tag}key"u8) % 16384);

    private static int SlotOf(string key) => KeySlot.Of(Encoding.UTF8.GetBytes(key), useHashTags: true);
}
