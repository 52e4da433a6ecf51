namespace Pinyon.Store.Shards;

/// <summary>The result of an attempt by <see cref="ShardWriter"/> to store a value.</summary>
internal enum StoreOutcome : byte
{
    /// <summary>The value was stored under a key that had no entry.</summary>
    Added,

    /// <summary>The value was stored and replaced the key's previous entry.</summary>
    Replaced,

    /// <summary>
    /// The value was not stored, because memory that cannot be evicted leaves too little space: uncommitted entries,
    /// pinned values and the eviction policy's tables. Nothing changed.
    /// </summary>
    NoSpace,

    /// <summary>
    /// The value was not stored, because the entries that may not be evicted would exceed their quota, or leave too
    /// little space.
    /// </summary>
    OutOfMemory,
}
