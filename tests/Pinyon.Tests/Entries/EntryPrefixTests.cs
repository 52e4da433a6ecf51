using Pinyon.Entries;
using Pinyon.Values;

namespace Pinyon.Tests.Entries;

public sealed class EntryPrefixTests
{
    [Fact]
    public void Every_combination_of_the_parts_of_a_load_round_trips_and_costs_only_its_own_bytes()
    {
        for (int parts = 1; parts < 16; parts++)
        {
            bool hasTimes = (parts & 12) != 0;
            var prefix = new EntryPrefix
            {
                OriginStamp = (parts & 1) == 0 ? 0 : ulong.MaxValue,
                ETagVersion = (parts & 2) == 0 ? 0 : 7UL,
                StaleWhileRevalidate = (parts & 4) == 0 ? 0 : 9,
                IsPurged = (parts & 8) != 0,
                RefreshAt = hasTimes ? 5 : 0,
                Validator = hasTimes ? "v1"u8 : default,
                Tags = TagList.Encode(["tree"]),
            };
            byte[] stored = prefix.Encode("nut"u8);

            var read = EntryPrefix.Read(stored);

            (read.OriginStamp, read.ETagVersion).ShouldBe((prefix.OriginStamp, prefix.ETagVersion));
            (read.StaleWhileRevalidate, read.IsPurged, read.RefreshAt)
                .ShouldBe((prefix.StaleWhileRevalidate, prefix.IsPurged, prefix.RefreshAt));
            read.Validator.ToArray().ShouldBe(prefix.Validator.ToArray());
            read.Tags.ToArray().ShouldBe(TagList.Encode(["tree"]));
            stored[read.Length..].ShouldBe("nut"u8.ToArray());
            read.Length.ShouldBe(2 + (8 * int.PopCount(parts & 7)) + (hasTimes ? 20 : 0) + 6);
        }
    }

    [Theory]
    [InlineData(false, 0, 0, new string[0], 1)]
    [InlineData(true, 0, 0, new string[0], 1)]
    [InlineData(false, 5, 0, new string[0], 20)]
    [InlineData(false, 5, long.MaxValue, new[] { "tree", "" }, 20 + 1 + 5 + 1)]
    [InlineData(true, 0, 0, new[] { "a", "b", "c" }, 1 + 1 + 6)]
    public void A_prefix_and_the_value_that_follows_both_round_trip(
        bool isAbsent, long refreshAt, long expiresAt, string[] tags, int length)
    {
        var prefix = new EntryPrefix
        {
            IsNegative = isAbsent,
            RefreshAt = refreshAt,
            ExpiresAt = expiresAt,
            Tags = TagList.Encode(tags),
        };
        byte[] stored = prefix.Encode("nut"u8);

        var read = EntryPrefix.Read(stored);

        (read.IsNegative, read.RefreshAt, read.ExpiresAt).ShouldBe((isAbsent, refreshAt, expiresAt));
        read.Tags.ToArray().ShouldBe(TagList.Encode(tags));
        read.Length.ShouldBe(length);
        stored[length..].ShouldBe("nut"u8.ToArray());
    }

    [Fact]
    public void A_prefix_with_the_longest_tags_is_read_at_its_full_length()
    {
        string[] tags = [.. Enumerable.Range(0, 16).Select(i => new string((char)('a' + i), 255))];
        var prefix = new EntryPrefix { Tags = TagList.Encode(tags) };

        var read = EntryPrefix.Read(prefix.Encode("nut"u8));

        read.Length.ShouldBe(1 + 1 + 16 * 256);
    }
}
