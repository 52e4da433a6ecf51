using System.Buffers.Binary;
using Pinyon.Store.Index;
using Pinyon.Store.Pages;
using Pinyon.Store.Tests.Entries;

namespace Pinyon.Store.Tests.Index;

public sealed class EntryIndexTests
{
    private readonly NativeEntries _entries = new();

    [Theory]
    [InlineData(0)]
    [InlineData(5)]
    public void The_index_finds_exactly_its_entries_after_growing_and_shrinking(int shardBits)
    {
        EntryIndex index = NewIndex(shardBits);
        (byte[] Key, uint Entry)[] added = [.. Enumerable.Range(0, 20_000).Select(number => Add(index, number))];
        index.Count.ShouldBe(added.Length);
        Array.TrueForAll(added, pair => Find(index, pair.Key) == pair.Entry).ShouldBeTrue();
        ShouldBeSound(index);

        foreach ((byte[] key, uint entry) in added[10..]) index.Remove(entry, new EntryKey(key).Hash);

        index.Count.ShouldBe(10);
        Array.TrueForAll(added[..10], pair => Find(index, pair.Key) == pair.Entry).ShouldBeTrue();
        Array.TrueForAll(added[10..], pair => Find(index, pair.Key) == 0).ShouldBeTrue();
        ShouldBeSound(index);
    }

    [Fact]
    public void The_index_distinguishes_keys_that_have_the_same_hash()
    {
        EntryIndex index = NewIndex(0);
        ulong hash = new EntryKey([1]).Hash;
        uint other = _entries.Write([2]);
        uint sought = _entries.Write([1]);
        index.Add(other, hash);
        Find(index, [1]).ShouldBe(0u);

        index.Add(sought, hash);
        Find(index, [1]).ShouldBe(sought);
        index.Remove(other, hash);
        Find(index, [1]).ShouldBe(sought);
    }

    // Measures the bytes per entry at every size, counting all pages of the index, including partly used ones.
    [Fact]
    public void A_large_index_uses_less_than_seven_bytes_per_entry()
    {
        EntryIndex index = NewIndex(0);
        for (int number = 0; number < 300_000; number++)
        {
            Add(index, number);
            if (number < 100_000 || number % 20_000 != 0) continue;
            int pages = Enumerable.Range(1, BucketGroup.MaxBuckets)
                .Sum(buckets => _entries.Pages.GetPageCount(_entries.Pages.Classes.GetGroupClass(buckets)));
            long bytes = (pages - BucketGroup.MaxBuckets) * (long)_entries.Pages.Classes.PageBytes;
            ((double)bytes / number).ShouldBeLessThan(7, $"at {number} entries");
        }
    }

    [Theory]
    [InlineData(0, 0)]
    [InlineData(1, 100)]
    [InlineData(3, 20_000)]
    public void A_scan_with_CopyGroup_covers_the_whole_hash_space_once(int shardBits, int entries)
    {
        EntryIndex index = NewIndex(shardBits);
        for (int number = 0; number < entries; number++) Add(index, number);
        uint[] group = new uint[BucketGroup.MaxEntries];

        ulong position = 0;
        long met = 0;
        do
        {
            ulong before = position;
            met += index.CopyGroup(ref position, group);
            (position == 0 || position > before).ShouldBeTrue();
        }
        while (position != 0);

        met.ShouldBe((long)entries << shardBits); // the index is visited once per shard's hash range
    }

    [Fact]
    public void Removing_all_entries_frees_all_pages_but_one()
    {
        EntryIndex index = NewIndex(0);
        List<(byte[] Key, uint Entry)> added = [.. Enumerable.Range(0, 100_000).Select(number => Add(index, number))];
        foreach ((byte[] key, uint entry) in added)
        {
            index.Remove(entry, new EntryKey(key).Hash);
            _entries.Free(entry);
        }

        _entries.Pages.PagesInUse.ShouldBe(1);
        index.TryShrinkIfEmpty().ShouldBeFalse();
        ShouldBeSound(index);
    }

    [Fact]
    public void A_scan_returns_each_remaining_entry_once_while_the_index_shrinks()
    {
        EntryIndex index = NewIndex(0);
        (byte[] Key, uint Entry)[] added = [.. Enumerable.Range(0, 5000).Select(number => Add(index, number))];
        uint[] group = new uint[BucketGroup.MaxEntries];
        List<uint> seen = [];
        ulong position = 0;
        while (position < ulong.MaxValue / 3) seen.AddRange(group.AsSpan(0, index.CopyGroup(ref position, group)));

        foreach ((byte[] key, uint entry) in added[20..]) index.Remove(entry, new EntryKey(key).Hash);
        while (position != 0) seen.AddRange(group.AsSpan(0, index.CopyGroup(ref position, group)));

        foreach ((_, uint remaining) in added[..20]) seen.Count(entry => entry == remaining).ShouldBe(1);
        ShouldBeSound(index);
    }

    private static uint Find(EntryIndex index, byte[] key) => index.Find(key, new EntryKey(key).Hash);

    private EntryIndex NewIndex(int shardBits) =>
        new(shardBits, _entries.Memory, _entries.Pages, new VirtualMemoryRange(8 << 20));

    private void ShouldBeSound(EntryIndex index)
    {
        List<string> faults = [];
        index.CheckConsistency(faults);
        _entries.Pages.CheckConsistency(faults);
        faults.ShouldBeEmpty();
    }

    private (byte[] Key, uint Entry) Add(EntryIndex index, int number)
    {
        byte[] key = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(key, number);
        uint entry = _entries.Write(key);
        index.Add(entry, new EntryKey(key).Hash);
        return (key, entry);
    }
}
