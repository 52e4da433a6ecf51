using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

public sealed class KeySampleTests
{
    [Fact]
    public void Fit_CacheNoLargerThanTheMiniature_SamplesEveryKey()
    {
        KeySampler sample = new();

        sample.AdjustRate(1000, 1000);

        Prints(1000).ShouldAllBe(print => sample.IsSampled(print));
        sample.ScaleCapacity(1000).ShouldBe(1000);
    }

    [Theory]
    [InlineData(1_001, 1_000)]
    [InlineData(8_000, 896)]
    [InlineData(100_000, 112)]
    [InlineData(4_000_000, 896)]
    public void Fit_LargerCache_SamplesAboutAsManyAsTheMiniatureHolds(int entries, int most)
    {
        KeySampler sample = new();
        sample.AdjustRate(entries, most);

        int sampled = Prints(entries).Count(sample.IsSampled);

        sample.ScaleCapacity(entries).ShouldBeInRange(most * 3 / 4, most, "an edge of four in each octave");
        sampled.ShouldBeInRange((int)(sample.ScaleCapacity(entries) * 0.8), (int)(sample.ScaleCapacity(entries) * 1.2));
    }

    [Fact]
    public void Scaled_EntriesCameAndWent_IsTheSampledPartOfThoseThere()
    {
        KeySampler sample = new();
        sample.AdjustRate(2000, 300);
        foreach (uint print in Prints(3000)) sample.OnAdded(print);
        foreach (uint print in Prints(1000)) sample.OnRemoved(print);

        int sampled = Prints(3000).Skip(1000).Count(sample.IsSampled);

        sample.ScaleCapacity(2000).ShouldBe(sampled);
    }

    [Fact]
    public void Fit_OtherRoom_CountsThoseThereByTheNewThreshold()
    {
        KeySampler sample = new();
        sample.AdjustRate(1000, 1000);
        foreach (uint print in Prints(10_000)) sample.OnAdded(print);

        sample.AdjustRate(10_000, 500);

        sample.ScaleCapacity(10_000).ShouldBe(Prints(10_000).Count(sample.IsSampled));
    }

    [Fact]
    public void Scaled_LoopALittleLargerThanTheCache_NeverHoldsTheWholeLoop()
    {
        // The cache holds all but 30 keys of the loop. If the capacity were scaled by the nominal sampling rate, half
        // of all samples would fit.
        const int Loop = 1030;
        for (uint seed = 0; seed < 50; seed++)
        {
            KeySampler sample = new();
            sample.AdjustRate(1000, 500);
            uint[] loop = [.. Enumerable.Range(0, Loop).Select(key => Print((uint)key + (seed * 100_000)))];
            foreach (uint print in loop.Take(1000)) sample.OnAdded(print);

            sample.ScaleCapacity(1000).ShouldBeLessThan(loop.Count(sample.IsSampled), $"seed {seed}");
        }
    }

    private static IEnumerable<uint> Prints(int count) => Enumerable.Range(0, count).Select(key => Print((uint)key));

    private static uint Print(uint key) => FrequencySketch.GetFingerprint((key + 1) * 0xD6E8_FEB8_6659_FD93);
}
