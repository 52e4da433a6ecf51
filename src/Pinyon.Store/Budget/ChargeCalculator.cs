using Pinyon.Store.Entries;
using Pinyon.Store.Eviction;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Budget;

/// <summary>
/// Computes an entry's charge against the memory budget: the size of its blocks, plus its share of the index and of its
/// page's unusable tail. Also caches the key hash of the current eviction victim.
/// </summary>
/// <param name="entries">The accessor for the entries in the shard's memory.</param>
/// <param name="countsEntries">Whether the eviction policy's capacity is a number of entries instead of bytes.</param>
internal sealed class ChargeCalculator(EntryMemory entries, bool countsEntries) : IEntryPropertySource
{
    /// <summary>
    /// The bytes of hash index memory that each entry counts against the memory budget. The amount covers the entry's
    /// share of a 64-byte index bucket (12 positions, at most 15/16 full) and of the index directory.
    /// </summary>
    public const int IndexBytes = 7;

    private uint _cachedEntry;
    private ulong _cachedHash;

    public static long Compute(in BlockPlan plan, SizeClasses classes) =>
        plan.GetTotalBytes(classes) + classes.GetTailBytes(plan.SizeClass) + IndexBytes;

    /// <summary>
    /// Returns the entry's charge in bytes, even if the eviction policy counts entries instead of bytes.
    /// </summary>
    public int GetBytes(uint entry)
    {
        EntryShape shape = entries.ReadShape(entry);
        BlockPlan plan = shape.PlanBlocks(entries.Classes);
        return (int)Compute(in plan, entries.Classes);
    }

    int IEntryPropertySource.GetCharge(uint entry) => countsEntries ? 1 : GetBytes(entry);

    long IEntryPropertySource.GetExpirationTime(uint entry) => entries.GetExpirationOrNever(entry);

    ReadOnlySpan<byte> IEntryPropertySource.GetKeyStart(uint entry)
    {
        EntryShape shape = entries.ReadShape(entry);
        return new PayloadReader(entries, entry, in shape).ReadNext(shape.KeyLength);
    }

    /// <summary>Computes the hash of an entry's key, and caches it for <see cref="GetVictimHash"/>.</summary>
    public ulong ComputeHash(uint entry)
    {
        _cachedEntry = entry;
        return _cachedHash = entries.ComputeHash(entry);
    }

    /// <summary>
    /// Prepares for an eviction by clearing the cached key hash. The hash may be stale, because the memory of the entry
    /// for which it was computed may now hold another key.
    /// </summary>
    public void BeginEviction() => _cachedEntry = 0;

    /// <summary>
    /// Returns the key hash of the entry that the eviction policy selected. Uses the cached hash if the policy already
    /// computed it.
    /// </summary>
    public ulong GetVictimHash(uint entry) => entry == _cachedEntry ? _cachedHash : entries.ComputeHash(entry);
}
