namespace Pinyon.Store.Eviction;

/// <summary>
/// The result of W-TinyLFU's admission check, which decides which of two entries is evicted: the candidate (a new entry
/// that is leaving the LRU window) or the victim (the entry that the cache's main region would evict next).
/// </summary>
internal enum AdmissionDecision
{
    /// <summary>
    /// The new entry (the candidate) is evicted, and the existing entry that it competed with (the victim) stays in the
    /// cache.
    /// </summary>
    Reject,

    /// <summary>
    /// The new entry (the candidate) is evicted. The existing entry that it competed with (the victim) stays, but is
    /// aged: its request frequency is decremented, and it moves to the protected queue.
    /// </summary>
    RejectAndAge,

    /// <summary>
    /// The new entry (the candidate) enters the cache's main region, and the existing entry that it competed with (the
    /// victim) is evicted.
    /// </summary>
    Admit,
}
