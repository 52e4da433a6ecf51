namespace Pinyon.Entries;

/// <summary>The state of a key, as determined by a lookup in the local store.</summary>
internal enum EntryState : byte
{
    /// <summary>The key has no entry, or its entry has been invalidated or comes from another origin.</summary>
    Absent,

    /// <summary>The key has a valid value.</summary>
    Found,

    /// <summary>The key has a negative cache entry: the loader reported that no value exists.</summary>
    NegativeHit,

    /// <summary>
    /// The value's time to live has passed. The value is retained for stale answers or for a conditional reload.
    /// </summary>
    Stale,
}
