namespace Pinyon.Store.Eviction;

/// <summary>
/// Provides an eviction policy with the properties that are not stored at a fixed offset in an entry. Implemented by
/// the shard and by test fixtures.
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

    /// <summary>Returns when the entry expires, in milliseconds, or <see cref="long.MaxValue"/> for never.</summary>
    long GetExpirationTime(uint entry);

    /// <summary>Returns the entry's key, or only its first part if the key spans several blocks.</summary>
    ReadOnlySpan<byte> GetKeyStart(uint entry);
}
