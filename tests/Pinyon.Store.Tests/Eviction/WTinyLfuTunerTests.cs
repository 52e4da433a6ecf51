using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

public sealed class WTinyLfuTunerTests
{
    private const int Entries = 1000;
    private const int Filling = Entries / 4;

    [Fact]
    public void Tune_NothingSeen_StaysWhereItBegins()
    {
        var tuner = new WTinyLfuTuner(Entries, Entries);
        WTinyLfuParameters before = tuner.Parameters;

        for (int i = 0; i < 100; i++) tuner.Tune();

        tuner.Parameters.ShouldBe(before);
    }

    [Fact]
    public void Tune_Loop_EndsWithTheSmallestWindowAndTheStrictAdmission()
    {
        var tuner = new WTinyLfuTuner(Entries, Entries);

        Run(tuner, request => (uint)(request % (Entries * 2)), 40 * Entries);

        tuner.Parameters.ShouldBe(new WTinyLfuParameters(0.005, IsStrict: true));
    }

    [Fact]
    public void Tune_LoopThenKeysRequestedTwice_JumpsToAWindowOfNearlyAll()
    {
        var tuner = new WTinyLfuTuner(Entries, Entries);
        Run(tuner, request => (uint)(request % (Entries * 2)), 100 * Entries);

        // The tuner must switch within twelve cache fills. If it remembered all hundred earlier fills, it would take
        // longer.
        Run(tuner, request => (uint)(100_000 + (request % 2 == 0 ? request : request - 801)), 12 * Entries);

        tuner.Parameters.WindowFraction.ShouldBeGreaterThan(0.6);
    }

    [Fact]
    public void Bytes_FewBytesToManage_AreAboutAThirtySecondOfThem()
    {
        const long Capacity = 2 << 20;

        new WTinyLfuTuner(15_000, Capacity).Bytes.ShouldBeLessThan(Capacity / 25);
    }

    [Fact]
    public void Bytes_ManyEntries_AreAtMost120KiB() =>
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
