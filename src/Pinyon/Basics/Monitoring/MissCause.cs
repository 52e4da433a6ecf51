namespace Pinyon.Monitoring;

/// <summary>The reason why a key has no entry.</summary>
public enum MissCause
{
    /// <summary>
    /// The key's owner remembers no removal. The key was never stored, or was removed long ago or at an earlier owner.
    /// </summary>
    NoRecord,

    /// <summary>The entry's time to live or time to idle has passed.</summary>
    Expired,

    /// <summary>The entry was removed to make space for others.</summary>
    Evicted,

    /// <summary>A caller has removed the key.</summary>
    Deleted,

    /// <summary>A caller has removed one of the entry's tags or a prefix of its key, or cleared its group.</summary>
    Invalidated,

    /// <summary>Pinyon dropped the entry after an outage, because it could not rule out a delete meanwhile.</summary>
    Dropped,

    /// <summary>
    /// The key's owner failed in the last ten minutes, and the new or restarted owner had no copy of its entries. If
    /// the key was cached then, its entry was lost.
    /// </summary>
    OwnerChanged,
}
