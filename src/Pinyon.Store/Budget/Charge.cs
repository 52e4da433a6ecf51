using Pinyon.Store.Entries;
using Pinyon.Store.Eviction;
using Pinyon.Store.Pages;

namespace Pinyon.Store.Budget;

/// <summary>
/// Computes an entry's charge against the memory budget: the size of its blocks plus its share of the index. Also
/// caches the key hash of the current eviction victim.
/// </summary>
/// <param name="entries">The accessor for the entries in the shard's memory.</param>
/// <param name="countsEntries">Whether the eviction policy's capacity is a number of entries instead of bytes.</param>
internal sealed class Charge(EntryMemory entries, bool countsEntries) : IEntryFacts
{
    /// <summary>
    /// The index memory that is charged to each entry, in bytes. It covers one of the 12 positions in a 64-byte bucket,
    /// at a load factor of at most 15/16, and a share of the index directory.
    /// </summary>
    public const int IndexBytes = 7;

    private uint _hashed;
    private ulong _hash;

    public static long Of(in SlotPlan plan, SizeClasses classes) => plan.Bytes(classes) + IndexBytes;

    /// <summary>
    /// Returns the entry's charge in bytes, even if the eviction policy counts entries instead of bytes.
    /// </summary>
    public int Bytes(uint entry)
    {
        EntryShape shape = entries.Shape(entry);
        SlotPlan plan = shape.Spread(entries.Classes);
        return (int)Of(in plan, entries.Classes);
    }

    int IEntryFacts.Charge(uint entry) => countsEntries ? 1 : Bytes(entry);

    /// <summary>Computes the hash of an entry's key, and caches it for <see cref="HashOfVictim"/>.</summary>
    public ulong Hash(uint entry)
    {
        _hashed = entry;
        return _hash = entries.HashOf(entry);
    }

    /// <summary>
    /// Clears the cached key hash before an eviction, because the cached entry's block may have been reused for another
    /// key.
    /// </summary>
    public void BeginEviction() => _hashed = 0;

    /// <summary>
    /// Returns the key hash of the entry that the eviction policy selected. Uses the cached hash if the policy already
    /// computed it.
    /// </summary>
    public ulong HashOfVictim(uint entry) => entry == _hashed ? _hash : entries.HashOf(entry);
}
