namespace Pinyon.Store.Locks;

/// <summary>
/// The order of all locks. A thread may wait for an <see cref="OrderedLock"/> only if the locks that it holds have
/// earlier ranks, so no two threads can wait for each other.
/// </summary>
internal enum LockRank : byte
{
    /// <summary>
    /// Keeps a thread's next request behind its open frames. This is the only lock under which requests are sent, and
    /// another thread takes it only if the owning thread is blocked.
    /// </summary>
    OpenFrames,

    /// <summary>Lets one scrape at a time collect the metrics.</summary>
    MetricsScrape,

    /// <summary>Guards a snapshot of other components' counters.</summary>
    Statistics,

    /// <summary>Guards a front end, a membership provider or another component that the cache never calls.</summary>
    Service,

    /// <summary>Guards the set of groups.</summary>
    Groups,

    /// <summary>Guards a stripe of a group's keys. A thread may take several, in ascending order.</summary>
    Key,

    /// <summary>Guards the cached scripts or their interpreters.</summary>
    Scripts,

    /// <summary>Guards the slots whose entries a group is about to drop.</summary>
    DroppedSlots,

    /// <summary>Lets one write at a time copy a large value.</summary>
    LargeCopy,

    /// <summary>Guards the writes that are queued for a replica.</summary>
    ReplicationStream,

    /// <summary>Guards the state machine of the slots.</summary>
    Slots,

    /// <summary>Guards a stripe of the near cache.</summary>
    NearCache,

    /// <summary>Guards the outgoing frames of a peer connection, into which stored values are copied.</summary>
    FrameWriter,

    /// <summary>Guards a scan of a store, or a stream that reads a stored value.</summary>
    StoreReader,

    /// <summary>Guards the creation and disposal of a store's shards.</summary>
    StoreLifetime,

    /// <summary>Guards the shares that the groups have of the node's memory.</summary>
    SharedBudget,

    /// <summary>Guards the pages that the shards borrow.</summary>
    PagePool,

    /// <summary>Guards a shard of a store.</summary>
    Shard,

    /// <summary>Guards a table of the clients or members that are notified of changes and messages.</summary>
    Subscribers,

    /// <summary>Guards the keys that this node watches at other members.</summary>
    Watches,

    /// <summary>Guards the buffers, queue or limits of connections.</summary>
    Connection,

    /// <summary>Guards a budget for the memory outside the stores.</summary>
    MemoryBudget,

    /// <summary>Guards data that is used without taking any other lock.</summary>
    Leaf,
}
