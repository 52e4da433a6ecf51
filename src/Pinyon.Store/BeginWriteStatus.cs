namespace Pinyon.Store;

/// <summary>
/// The result of <see cref="EntryStore.BeginWrite"/>, which reserves memory for a value that is written incrementally.
/// </summary>
internal enum BeginWriteStatus : byte
{
    /// <summary>The memory was reserved, and an <see cref="UncommittedEntry"/> was returned.</summary>
    Started,

    /// <summary>The value is too large ever to fit in the store. No entry was evicted for it.</summary>
    TooLarge,

    /// <summary>
    /// No memory was reserved, because the values that are still being written would exceed their memory limit: one
    /// eighth of the store's memory budget, or half of one shard. The caller may retry later.
    /// </summary>
    Busy,

    /// <summary>No memory was reserved, because entries that may not be evicted leave too little space.</summary>
    OutOfMemory,
}
