using Pinyon.Store;
using Pinyon.Store.Budget;
using Pinyon.Store.Entries;
using Pinyon.Store.Expiration;
using Pinyon.Store.Pages;
using Pinyon.Store.Shards;

namespace Pinyon.TestKit;

/// <summary>
/// Verifies that a shard's index, eviction policy, timer wheel, tombstone queue, allocator and counters agree on which
/// entries exist.
/// </summary>
internal sealed class ShardConsistencyChecker(EntryRegistry registry, ICollection<string> errors)
{
    private readonly EntryMemory _entries = registry.Memory;
    private readonly SlabAllocator _allocator = registry.Allocator;

    public void Run()
    {
        ChargeCalculator charge = registry.Charges;
        _allocator.CheckConsistency(errors);
        registry.Index.CheckConsistency(errors);
        HashSet<uint> indexed = [.. registry.Index.EnumerateEntries()];
        HashSet<uint> tombstones = [.. registry.Tombstones.CheckConsistency(errors)];
        uint[] unevictable = [.. indexed.Except(tombstones).Where(IsUnevictable)];
        HashSet<uint> evictable = [.. indexed.Except(tombstones).Except(unevictable)];
        Compare("the policy", registry.Policy.CheckConsistency(errors), evictable);
        if (unevictable.Sum(entry => (long)charge.GetBytes(entry)) != registry.UnevictableBytes)
        {
            errors.Add($"the unevictable entries do not use the {registry.UnevictableBytes} bytes that are counted");
        }

        Compare("the tombstones", tombstones, [.. indexed.Where(_entries.IsTombstone)]);
        Compare("the wheel", registry.Wheel.CheckConsistency(errors), [.. indexed.Where(Expires)]);
        HashSet<uint> all = [.. indexed, .. registry.Held.UnindexedEntries];
        Compare("the pages", GetUsedBlocks(0, _allocator.Classes.QuarterSegmentClass), all);
        uint[] segments = [.. all.SelectMany(GetSegments)];
        Compare(
            "the segments",
            segments,
            [.. GetUsedBlocks(_allocator.Classes.QuarterSegmentClass, _allocator.Classes.FullSegmentClass + 1)]);

        long charged = all.Sum(entry => (long)charge.GetBytes(entry));
        if (charged != registry.Bytes) errors.Add($"entries use {charged} bytes, but the count is {registry.Bytes}");
        long counted = registry.Counters.Entries;
        int live = indexed.Count - tombstones.Count;
        if (live != counted) errors.Add($"the shard has {live} entries, but its count is {counted}");
    }

    private bool IsUnevictable(uint entry) => registry.Scoped?.IsOutsideScope(entry) ?? false;

    private bool Expires(uint entry) => _entries.GetExpirationOrNever(entry) != Expiry.Never;

    private void Compare(string structure, IReadOnlyCollection<uint> found, HashSet<uint> expected)
    {
        if (!expected.SetEquals(found))
        {
            errors.Add($"{structure}: {found.Count} found, not the {expected.Count} expected");
        }

        if (found.Count != expected.Count) errors.Add($"{structure}: an item is duplicated or missing");
    }

    private List<uint> GetUsedBlocks(int firstClass, int endClass)
    {
        List<uint> found = [];
        uint[] used = new uint[_allocator.Classes.GetBlocksPerPage(0)];
        foreach (IGrouping<int, int> pageNumbers in _allocator.GetPagesByClass())
        {
            if (pageNumbers.Key < firstClass || pageNumbers.Key >= endClass) continue;
            foreach (int page in pageNumbers) found.AddRange(used.AsSpan(0, _allocator.CopyUsedBlocks(page, used)));
        }

        return found;
    }

    private List<uint> GetSegments(uint entry)
    {
        List<uint> found = [];
        if (!_entries.ReadShape(entry).Has(EntryLayout.ExtendedSection)) return found;
        uint previous = entry;
        for (uint segment = _entries.FirstSegment(entry); segment != 0; segment = _entries.NextSegment(segment))
        {
            if (_entries.PreviousSegment(segment) != previous) errors.Add($"segment {segment} has a wrong back link");
            found.Add(segment);
            previous = segment;
        }

        return found;
    }
}

internal static class StoreConsistency
{
    /// <summary>Checks every shard of a store, and returns one message for each inconsistency.</summary>
    public static IReadOnlyList<string> CheckConsistency(this EntryStore store)
    {
        List<string> errors = [];
        store.InspectShards(registry => new ShardConsistencyChecker(registry, errors).Run());
        return errors;
    }
}
