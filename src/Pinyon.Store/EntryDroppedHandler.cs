namespace Pinyon.Store;

/// <summary>
/// Receives the key of an entry that the store has dropped by itself, and that no read finds any longer. It is called
/// while a shard's lock is held, and must not block, throw or call the store.
/// </summary>
/// <param name="key">The entry's key.</param>
/// <param name="hasExpired">True if the entry has expired; false if it is evicted.</param>
/// <param name="marker">The first byte of the value if the entry is marked, and otherwise 0.</param>
internal delegate void EntryDroppedHandler(EntryKey key, bool hasExpired, byte marker);
