using Pinyon.HitRates.Caches;
using Pinyon.Store.Eviction;

namespace Pinyon.Store.Tests.Eviction;

/// <summary>
/// Tests the three queues by example. The capacity is ten entries, one of them in the small queue. Entries are numbered
/// in insertion order.
/// </summary>
public sealed class S3FifoPolicyTests : IDisposable
{
    private readonly FakeEntries _entries = new(40);
    private readonly S3FifoPolicy _policy;

    public S3FifoPolicyTests() => _policy = new S3FifoPolicy(_entries.Entries, capacity: 10, expectedEntries: 10);

    public void Dispose() => _entries.Dispose();

    [Fact]
    public void Without_hits_the_oldest_entry_of_the_small_queue_is_evicted()
    {
        Add(1, 11);

        Evict().ShouldBe(1);
    }

    [Fact]
    public void An_entry_with_two_hits_survives_eviction_from_the_small_queue()
    {
        Add(1, 11);
        Hit(1);
        Hit(1);

        Evict().ShouldBe(2);
    }

    [Fact]
    public void An_entry_with_only_one_hit_is_evicted_from_the_small_queue()
    {
        Add(1, 11);
        Hit(1);

        Evict().ShouldBe(1);
    }

    [Fact]
    public void A_key_readmitted_from_the_ghost_queue_outlasts_many_new_keys()
    {
        Add(1, 11);
        Evict().ShouldBe(1);
        Write(30, key: 1);
        Evict().ShouldBe(2);
        for (int number = 12; number <= 25; number++)
        {
            Write(number, number);
            Evict().ShouldNotBe(30);
        }
    }

    private void Add(int first, int last)
    {
        for (int number = first; number <= last; number++) Write(number, number);
    }

    private void Write(int number, int key) => _policy.Add(_entries.Write(number, Hash(key), 1), Hash(key), 0);

    private void Hit(int number) => _policy.RecordHit(FakeEntries.Reference(number), Hash(number), 0);

    private int Evict() => FakeEntries.Number(_policy.Evict(0));

    private static ulong Hash(int key) => (ulong)key * 0xD6E8_FEB8_6659_FD93;
}
