namespace Pinyon.Store.Eviction;

/// <summary>
/// Computes an entry's charge (the amount that it counts against the capacity) and key hash for an eviction policy,
/// because neither is stored in the entry. Implemented by the shard and by test fixtures.
/// </summary>
internal interface IEntryPropertySource
{
    /// <summary>
    /// Returns the entry's charge against the eviction policy's capacity: its size in bytes, or 1 if the capacity is a
    /// number of entries.
    /// </summary>
    int GetCharge(uint entry);

    /// <summary>Recomputes the hash of the entry's key. This is expensive, so call it only when evicting.</summary>
    ulong ComputeHash(uint entry);
}
