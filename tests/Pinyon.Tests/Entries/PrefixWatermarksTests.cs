using System.Text;
using Pinyon.Entries;

namespace Pinyon.Tests.Entries;

public sealed class PrefixWatermarksTests
{
    private const int MaxBytes = 256 << 10;

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void Covers_agrees_with_a_list_model_after_random_raises_and_drops(int seed)
    {
        var random = new Random(seed);
        var watermarks = new PrefixWatermarks();
        List<(byte[] Prefix, ulong Version)> expected = [];
        for (ulong now = 50; now < 1000; now++)
        {
            (byte[] Prefix, ulong Version) raised = (NextKey(), now - (ulong)random.Next(20));
            watermarks.Raise(raised.Prefix, raised.Version);
            expected.Add(raised);
            if (now % 10 == 0)
            {
                watermarks.DropUpTo(now - 40);
                expected.RemoveAll(watermark => watermark.Version <= now - 40);
            }

            for (int i = 0; i < 20; i++)
            {
                byte[] key = NextKey();
                ulong version = now - (ulong)random.Next(50);
                watermarks.Covers(key, version).ShouldBe(expected.Exists(
                    watermark => version <= watermark.Version && key.AsSpan().StartsWith(watermark.Prefix)));
            }
        }

        byte[] NextKey() => random.GetItems<byte>([0, 1, 255], random.Next(1, 7));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Excess_prefixes_are_merged_without_invalidating_unrelated_keys(bool areRandom)
    {
        var random = new Random(1);
        var watermarks = new PrefixWatermarks();
        string[] prefixes =
        [
            "product:1:", "product:2:",
            .. Enumerable.Range(0, 20_000).Select(i => areRandom ? $"user:{random.NextInt64():x16}:" : $"user:{i}:"),
        ];

        for (int i = 0; i < prefixes.Length; i++)
        {
            watermarks.Raise(Encoding.ASCII.GetBytes(prefixes[i]), VersionOf(i));
            if (watermarks.Bytes > MaxBytes) watermarks.MergeOlderHalf();
            watermarks.Count.ShouldBeLessThan(MaxBytes / 160);
        }

        watermarks.MergedCount.ShouldBePositive();
        for (int i = 0; i < prefixes.Length; i++)
        {
            byte[] key = Encoding.ASCII.GetBytes($"{prefixes[i]}name");
            watermarks.Covers(key, VersionOf(i)).ShouldBeTrue("a removed entry must never return");
            ulong recent = Math.Max(VersionOf(i) + 1, VersionOf(prefixes.Length - 500));
            watermarks.Covers(key, recent).ShouldBeFalse("recent entries are not affected");
        }

        watermarks.Covers("product:3:name"u8, 1).ShouldBeFalse();
        watermarks.Covers("order:1"u8, 1).ShouldBeFalse();

        static ulong VersionOf(int index) => (ulong)index + 1;
    }
}
