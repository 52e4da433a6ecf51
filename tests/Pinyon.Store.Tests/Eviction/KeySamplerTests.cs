using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

public sealed class KeySamplerTests
{
    [Fact]
    public void Every_key_is_sampled_when_the_cache_fits_in_the_shadow_cache()
    {
        KeySampler sample = new();

        sample.AdjustRate(1000, 1000);

        Fingerprints(1000).ShouldAllBe(print => sample.IsSampled(print));
        sample.ScaleCapacity(1000).ShouldBe(1000);
    }

    [Theory]
    [InlineData(1_001, 1_000)]
    [InlineData(8_000, 896)]
    [InlineData(100_000, 112)]
    [InlineData(4_000_000, 896)]
    public void A_larger_cache_samples_about_as_many_keys_as_the_shadow_cache_holds(int entries, int most)
    {
        KeySampler sample = new();
        sample.AdjustRate(entries, most);

        int sampled = Fingerprints(entries).Count(sample.IsSampled);

        sample.ScaleCapacity(entries).ShouldBeInRange(most * 3 / 4, most, "an edge of four in each octave");
        sampled.ShouldBeInRange((int)(sample.ScaleCapacity(entries) * 0.8), (int)(sample.ScaleCapacity(entries) * 1.2));
    }

    [Fact]
    public void The_scaled_capacity_tracks_the_sampled_entries_through_adds_and_removals()
    {
        KeySampler sample = new();
        sample.AdjustRate(2000, 300);
        foreach (uint print in Fingerprints(3000)) sample.OnAdded(print);
        foreach (uint print in Fingerprints(1000)) sample.OnRemoved(print);

        int sampled = Fingerprints(3000).Skip(1000).Count(sample.IsSampled);

        sample.ScaleCapacity(2000).ShouldBe(sampled);
    }

    [Fact]
    public void Changing_the_sampling_rate_recounts_the_sampled_entries()
    {
        KeySampler sample = new();
        sample.AdjustRate(1000, 1000);
        foreach (uint print in Fingerprints(10_000)) sample.OnAdded(print);

        sample.AdjustRate(10_000, 500);

        sample.ScaleCapacity(10_000).ShouldBe(Fingerprints(10_000).Count(sample.IsSampled));
    }

    [Fact]
    public void A_loop_slightly_larger_than_the_cache_never_fits_the_scaled_capacity()
    {
        // The cache holds all but 30 keys of the loop. If the capacity were scaled by the nominal sampling rate, half
        // of all samples would fit.
        const int Loop = 1030;
        for (uint seed = 0; seed < 50; seed++)
        {
            KeySampler sample = new();
            sample.AdjustRate(1000, 500);
            uint[] loop = [.. Enumerable.Range(0, Loop).Select(key => Fingerprint((uint)key + (seed * 100_000)))];
            foreach (uint print in loop.Take(1000)) sample.OnAdded(print);

            sample.ScaleCapacity(1000).ShouldBeLessThan(loop.Count(sample.IsSampled), $"seed {seed}");
        }
    }

    private static IEnumerable<uint> Fingerprints(int count) =>
        Enumerable.Range(0, count).Select(key => Fingerprint((uint)key));

    private static uint Fingerprint(uint key) => FrequencySketch.GetFingerprint((key + 1) * 0xD6E8_FEB8_6659_FD93);
}
