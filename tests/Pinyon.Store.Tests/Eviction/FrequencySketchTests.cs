using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

public sealed class FrequencySketchTests
{
    private const int EntriesPerBlock = 21;

    [Fact]
    public void With_few_keys_the_estimate_is_the_exact_count_capped_at_three()
    {
        var sketch = new FrequencySketch(10_000, EntriesPerBlock);
        for (uint key = 1; key <= 100; key++)
        {
            for (uint times = 0; times < key % 6; times++) sketch.Increment(Fingerprint(key));
        }

        for (uint key = 1; key <= 100; key++)
        {
            sketch.Estimate(Fingerprint(key)).ShouldBe((int)Math.Min(key % 6, 3), $"key {key}");
        }
    }

    [Fact]
    public void Growing_the_sketch_loses_no_counts()
    {
        var sketch = new FrequencySketch(1_000, EntriesPerBlock);
        for (uint key = 0; key < 60; key++)
        {
            for (uint times = 0; times < key % 4; times++) sketch.Increment(Fingerprint(key));
        }

        long before = sketch.Bytes;
        for (int entries = 1_000; entries <= 4_000; entries += 50) sketch.EnsureCapacity(entries);

        sketch.Bytes.ShouldBeGreaterThan(3 * before);
        for (uint key = 0; key < 60; key++)
        {
            sketch.Estimate(Fingerprint(key)).ShouldBeGreaterThanOrEqualTo((int)key % 4, $"key {key}");
        }
    }

    [Fact]
    public void The_count_of_a_key_decays_as_many_other_keys_are_counted()
    {
        var sketch = new FrequencySketch(1_000, EntriesPerBlock);
        for (int times = 0; times < 3; times++) sketch.Increment(Fingerprint(0));
        sketch.Estimate(Fingerprint(0)).ShouldBe(3);
        int low = 3;
        for (uint key = 1; key < 100_000; key++)
        {
            sketch.Increment(Fingerprint(key));
            low = Math.Min(low, sketch.Estimate(Fingerprint(0)));
        }

        low.ShouldBeLessThan(2);
    }

    [Fact]
    public void RaiseTo_raises_an_estimate_but_never_lowers_one()
    {
        var sketch = new FrequencySketch(1_000, EntriesPerBlock);
        for (int times = 1; times <= 3; times++) sketch.RaiseTo(Fingerprint((uint)times), times);
        for (uint key = 1; key <= 3; key++) sketch.RaiseTo(Fingerprint(key), 1);

        for (uint key = 1; key <= 3; key++) sketch.Estimate(Fingerprint(key)).ShouldBe((int)key);
    }

    [Theory]
    [InlineData(21, 3.05)]
    [InlineData(42, 1.53)]
    public void The_sketch_uses_one_cache_line_per_block_of_entries(int entriesPerBlock, double bytes) =>
        ((double)new FrequencySketch(1_000_000, entriesPerBlock).Bytes / 1_000_000).ShouldBe(bytes, 0.01);

    private static uint Fingerprint(uint key) => FrequencySketch.GetFingerprint((key + 1) * 0xD6E8_FEB8_6659_FD93);
}
