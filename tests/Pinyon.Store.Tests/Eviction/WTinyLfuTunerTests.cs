using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

public sealed class WTinyLfuTunerTests
{
    private const int Entries = 1000;
    private const int Filling = Entries / 4;

    [Fact]
    public void Tuning_without_any_requests_leaves_the_parameters_unchanged()
    {
        var tuner = new WTinyLfuTuner(Entries, Entries);
        WTinyLfuParameters before = tuner.Parameters;

        for (int i = 0; i < 100; i++) tuner.Tune();

        tuner.Parameters.ShouldBe(before);
    }

    [Fact]
    public void An_oversized_loop_leads_to_the_smallest_window_and_strict_admission()
    {
        var tuner = new WTinyLfuTuner(Entries, Entries);

        Run(tuner, request => (uint)(request % (Entries * 2)), 40 * Entries);

        tuner.Parameters.ShouldBe(new WTinyLfuParameters(0.005, IsStrict: true));
    }

    [Fact]
    public void The_window_grows_quickly_when_a_loop_gives_way_to_a_recency_workload()
    {
        var tuner = new WTinyLfuTuner(Entries, Entries);
        Run(tuner, request => (uint)(request % (Entries * 2)), 100 * Entries);

        // The tuner must switch within twelve cache fills. If it remembered all hundred earlier fills, it would take
        // longer.
        Run(tuner, request => (uint)(100_000 + (request % 2 == 0 ? request : request - 801)), 12 * Entries);

        tuner.Parameters.WindowFraction.ShouldBeGreaterThan(0.6);
    }

    [Fact]
    public void The_tuner_uses_less_than_four_percent_of_a_small_cache()
    {
        const long Capacity = 2 << 20;

        new WTinyLfuTuner(15_000, Capacity).Bytes.ShouldBeLessThan(Capacity / 25);
    }

    [Fact]
    public void The_tuner_uses_less_than_130_KiB_for_millions_of_entries() =>
        new WTinyLfuTuner(4_000_000, 1L << 30).Bytes.ShouldBeLessThan(130 << 10);

    private static void Run(WTinyLfuTuner tuner, Func<int, uint> key, int requests)
    {
        for (int i = 0; i < requests; i++)
        {
            tuner.RecordRequest(FrequencySketch.GetFingerprint((key(i) + 1) * 0xD6E8_FEB8_6659_FD93));
            if (i % Filling == 0) tuner.Tune();
        }
    }
}
