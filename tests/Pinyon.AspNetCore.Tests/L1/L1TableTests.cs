using Pinyon.AspNetCore.L1;

namespace Pinyon.AspNetCore.Tests.L1;

/// <summary>Compares the table of an L1 cache with a dictionary, while it grows and shrinks.</summary>
public sealed class L1TableTests
{
    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 8)];

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Random_changes_agree_with_a_dictionary(int seed)
    {
        Compare(seed, number => number);
        Compare(seed, number => (long)number << 32);
        Compare(seed, number => (DayOfWeek)number);
        Compare(seed, number => DateOnly.FromDayNumber(number));
        Compare(seed, number => new Guid(0, 0, 0, 0, 0, 0, 0, 0, 0, (byte)(number >> 8), (byte)number));
        Compare(seed, number => new string('k', number % 40) + number);
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void A_listing_overlooks_no_entry_that_a_removal_moves(int seed)
    {
        var random = new Random(seed);
        for (int round = 0; round < 30; round++)
        {
            var table = new L1Table<int>(new OrderedLock());
            Dictionary<int, L1Entry> entries = [];
            for (int i = random.Next(1, 4000); i > 0; i--)
            {
                int key = random.Next();
                table.PutLocked(key, entries[key] = new Entry());
            }

            int[] keys = [.. entries.Keys];
            HashSet<L1Entry> listed = [];
            foreach ((_, L1Entry entry) in table.GetEntries())
            {
                listed.Add(entry);
                int key = keys[random.Next(keys.Length)];
                if (entries.Remove(key, out L1Entry? removed)) table.RemoveLocked(L1Key.Of(key).Hash, removed);
            }

            listed.IsSupersetOf(entries.Values).ShouldBeTrue();
        }
    }

    [Fact]
    public void Keys_that_differ_only_in_bits_that_GetHashCode_folds_have_different_hashes() =>
        Enumerable.Range(0, 1000).Select(i => L1Key.Of(((long)i << 32) + i).Hash).Distinct().Count()
            .ShouldBeGreaterThan(990);

    private static void Compare<TKey>(int seed, Func<int, TKey> createKey)
        where TKey : notnull
    {
        var random = new Random(seed);
        var table = new L1Table<TKey>(new OrderedLock());
        Dictionary<TKey, L1Entry> expected = [];
        int keyCount = 1 << (seed + 4);
        for (int step = 0; step < 12_000; step++)
        {
            TKey key = createKey(random.Next(keyCount));
            L1Entry? old = expected.GetValueOrDefault(key);
            bool isGrowing = step / 4000 % 2 == 0;
            if (random.Next(10) < (isGrowing ? 8 : 1))
            {
                Assert.Same(old, table.PutLocked(key, expected[key] = new Entry()));
            }
            else
            {
                Assert.False(table.RemoveLocked(L1Key.Of(key).Hash, new Entry()));
                if (expected.Remove(key)) Assert.True(table.RemoveLocked(L1Key.Of(key).Hash, old!));
            }

            TKey other = createKey(random.Next(keyCount));
            table.Find(L1Key.Of(other), out L1Entry? found, out _);
            Assert.Same(expected.GetValueOrDefault(other), found);
            Assert.Equal(expected.Count, table.Count);
            if (step % 500 != 0) continue;
            Assert.True(table.GetEntries().Select(each => each.Entry).ToHashSet().SetEquals(expected.Values));
        }
    }

    private sealed class Entry : L1Entry
    {
        public override long Size => 1;
    }
}
