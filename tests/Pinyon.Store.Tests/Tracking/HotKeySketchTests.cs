using Pinyon.Store.Tracking;

namespace Pinyon.Store.Tests.Tracking;

[Collection(typeof(RunsAlone))]
public sealed class HotKeySketchTests
{
    private readonly HotKeySketch _sketch = new();

    [Fact]
    public void GetTop_returns_the_hottest_keys_of_a_skewed_workload_in_order()
    {
        // Key k is read 1/k as often as key 1, among 20,000 keys: the classic skew.
        const int seed = 7;
        var random = new Random(seed);
        double[] sums = new double[20_000];
        for (int i = 0; i < sums.Length; i++)
        {
            sums[i] = (i == 0 ? 0 : sums[i - 1]) + (1.0 / (i + 1));
        }

        for (int i = 0; i < 200_000; i++)
        {
            int place = Array.BinarySearch(sums, random.NextDouble() * sums[^1]);
            ulong key = (ulong)(place < 0 ? ~place : place) + 1;
            _sketch.RecordReads(key * 0x9E3779B97F4A7C15, (uint)key);
        }

        _sketch.GetTop(5).Select(hot => hot.Entry).ShouldBe([1u, 2u, 3u, 4u, 5u], $"seed {seed}");
    }

    [Fact]
    public void GetTop_estimates_the_reads_per_second_of_a_steady_workload()
    {
        for (int second = 1; second <= 120; second++)
        {
            for (int i = 0; i < 500; i++)
            {
                _sketch.RecordReads(1, 1);
            }

            _sketch.RecordReads(2, 2, reads: 100);
            _sketch.Decay(second * 1000);
        }

        _sketch.GetTop(2)[0].ReadsPerSecond.ShouldBe(500, tolerance: 25);
        _sketch.GetTop(2)[1].ReadsPerSecond.ShouldBe(100, tolerance: 5);
    }

    [Fact]
    public void GetTop_returns_the_new_hot_key_after_the_workload_shifts()
    {
        for (int i = 0; i < 10_000; i++)
        {
            _sketch.RecordReads(1, 1);
        }

        _sketch.Decay(60_000);
        for (int i = 0; i < 500; i++)
        {
            _sketch.RecordReads(2, 2);
        }

        _sketch.GetTop(1).ShouldHaveSingleItem().Hash.ShouldBe(2u);
    }

    [Fact]
    public void No_key_has_a_high_read_rate_when_every_key_is_read_only_once()
    {
        for (uint key = 1; key <= 10_000; key++)
        {
            _sketch.RecordReads(key, key);
        }

        _sketch.GetTop(10).Count(hot => hot.ReadsPerSecond > 1).ShouldBe(0);
    }

    [Fact]
    public void The_sketch_reports_the_new_address_of_a_relocated_entry()
    {
        _sketch.RecordReads(1, 10);
        _sketch.RecordReads(1, 20);

        _sketch.GetTop(1)[0].Entry.ShouldBe(20u);
    }

    [Fact]
    public void Recording_reads_allocates_no_memory()
    {
        _sketch.RecordReads(1, 1);
        long before = Allocations.OnThisThread();
        for (uint key = 1; key <= 1000; key++)
        {
            _sketch.RecordReads(key, key);
        }

        (Allocations.OnThisThread() - before).ShouldBe(0);
    }
}
