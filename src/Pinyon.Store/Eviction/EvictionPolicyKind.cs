namespace Pinyon;

/// <summary>The algorithm that selects the entries to evict when a store is full.</summary>
public enum EvictionPolicyKind : byte
{
    /// <summary>
    /// Adaptive W-TinyLFU, the default: an LRU window for new entries, followed by admission based on request
    /// frequency. The policy tunes itself to the workload.
    /// </summary>
    WTinyLfu,

    /// <summary>Evicts the least recently used entry.</summary>
    Lru,

    /// <summary>
    /// LRU with midpoint insertion, as in InnoDB's buffer pool: new entries start in the middle of the list, so a scan
    /// does not evict frequently used entries.
    /// </summary>
    MidpointLru,
}
