using System.Buffers.Binary;
using Pinyon.HitRates.Caches;

namespace Pinyon.Store.Tests.Eviction;

/// <summary>Tests that the default policy follows a shift of the working set.</summary>
public sealed class WorkingSetShiftTests : IDisposable
{
    private const long BudgetBytes = 16 << 20;
    private const int EntryOverheadBytes = 50;
    private const int MaxValueBytes = 500_000;
    private const int MixedSizes = 0;

    private readonly byte[] _value = new byte[MaxValueBytes];
    private EntryStore _store = CreateStore(StoreOptions.MaxValueBytesLimit);
    private long _nextKey;

    // An old loop that is larger than the budget puts the policy in strict mode.
    [Theory]
    [InlineData(100, 1.4, 1, 30_000, 0.75)]
    [InlineData(100, 0.8, 4, 30_000, 0.75)]
    [InlineData(30_000, 0.8, 30, 100, 0.75)]
    [InlineData(30_000, 1.5, 40, 100, 0.75)]
    [InlineData(1000, 0.75, 20, 1000, 0.75)]
    [InlineData(1000, 1.5, 20, 1000, 0.75)]
    [InlineData(1000, 1.5, 20, 1000, 0.05)]
    [InlineData(MaxValueBytes, 0.75, 30, MaxValueBytes, 0.75)]
    [InlineData(MixedSizes, 1.5, 30, MixedSizes, 0.75)]
    [Trait("Tier", "integration")]
    public void A_new_working_set_hits_90_percent_by_the_fifth_pass(
        int oldValueBytes, double oldShare, int oldPasses, int newValueBytes, double newShare)
    {
        Loop(CreateKeys(oldValueBytes, oldShare), oldPasses);

        Loop(CreateKeys(newValueBytes, newShare), passes: 5).ShouldBeGreaterThanOrEqualTo(0.9, "first shift");
        Loop(CreateKeys(newValueBytes, newShare), passes: 5).ShouldBeGreaterThanOrEqualTo(0.9, "second shift");
    }

    [Theory]
    [InlineData(MaxValueBytes)]
    [InlineData(200_000)]
    [InlineData(30_000)]
    public void A_working_set_slightly_larger_than_the_shard_mostly_hits_by_pass_five(int valueBytes)
    {
        Loop(CreateKeys(valueBytes, share: 0.75), passes: 5);

        Loop(CreateKeys(valueBytes, share: 1.05), passes: 5).ShouldBeGreaterThanOrEqualTo(0.7);
    }

    // Each of the four shards holds about 20 values, so some shards get more keys than fit. The keys' shards depend on
    // the hash, which differs per process, so the test averages many shifts.
    [Fact]
    [Trait("Tier", "integration")]
    public void A_working_set_spread_unevenly_over_shards_hits_90_percent_by_pass_five()
    {
        const int ValueBytes = 200_000;
        _store.Dispose();
        _store = CreateStore(ValueBytes);

        double[] hitRatios = [.. Enumerable.Range(0, 60).Select(_ => Loop(CreateKeys(ValueBytes, 0.75), passes: 5))];

        hitRatios.Average().ShouldBeGreaterThanOrEqualTo(0.9);
    }

    [Theory]
    [InlineData(0.3, 30_000)]
    [InlineData(0.4, 200)]
    [InlineData(0.4, 30_000)]
    [InlineData(0.75, 200)]
    [InlineData(0.75, 30_000)]
    [Trait("Tier", "integration")]
    public void A_new_working_set_survives_one_time_writes_right_after_the_shift(double share, int scanValueBytes)
    {
        Loop(CreateKeys(8000, share: 0.9), passes: 5);
        List<(long Key, int Bytes)> workingSet = CreateKeys(8000, share);
        Loop(workingSet, passes: 8);

        Loop(CreateKeys(scanValueBytes, share: 3), passes: 1);

        Loop(workingSet, passes: 1).ShouldBeGreaterThanOrEqualTo(0.9);
    }

    public void Dispose() => _store.Dispose();

    // The store gets more shards if its largest value is small.
    private static EntryStore CreateStore(int maxValueBytes) => new(
        new StoreOptions { BudgetBytes = BudgetBytes, MaxValueBytes = maxValueBytes },
        new SharedBudget(BudgetBytes, reservedBytes: 0, [1]).AddShare(1),
        fraction: 1);

    // Returns unused keys whose entries add up to the given share of the budget. Mixed sizes are 50 B to 100 KB.
    private List<(long Key, int Bytes)> CreateKeys(int valueBytes, double share)
    {
        var random = new Random(1);
        List<(long Key, int Bytes)> keys = [];
        for (long total = 0; total < share * BudgetBytes; total += keys[^1].Bytes + EntryOverheadBytes)
        {
            int bytes = valueBytes == MixedSizes ? (int)(50 * Math.Pow(2000, random.NextDouble())) : valueBytes;
            keys.Add((_nextKey++, bytes));
        }

        return keys;
    }

    // Returns the hit ratio of the last pass.
    private double Loop(List<(long Key, int Bytes)> keys, int passes)
    {
        int hits = 0;
        for (int pass = 0; pass < passes; pass++) hits = keys.Count(entry => GetOrSet(entry.Key, entry.Bytes));
        return (double)hits / keys.Count;
    }

    private bool GetOrSet(long number, int valueBytes)
    {
        Span<byte> bytes = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(bytes, number);
        var key = new EntryKey(bytes);
        var sink = default(DiscardingSink);
        if (_store.Read(key, 0, ref sink) == ReadStatus.Found) return true;
        _store.Write(key, _value.AsSpan(0, valueBytes), default, 0);
        return false;
    }
}
