namespace Pinyon.Messages;

/// <summary>The properties of a <see cref="PeerOperation"/> that decide how it is routed, sent and validated.</summary>
[Flags]
internal enum OperationTraits
{
    None = 0,

    /// <summary>The operation returns entries or their metadata, and changes nothing.</summary>
    Reads = 1 << 0,

    /// <summary>
    /// The operation modifies entries, so its request carries a write deadline (<see cref="PeerHeader.NotAfter"/>).
    /// </summary>
    Writes = 1 << 1,

    /// <summary>
    /// The operation is addressed to the key's owner. Any other member replies <see cref="PeerStatus.Moved"/>.
    /// </summary>
    ForOwner = 1 << 2,

    /// <summary>The operation is broadcast to every member.</summary>
    Broadcast = 1 << 3,

    /// <summary>
    /// The operation's replies carry values or keys. They can therefore be large, and must reserve memory in the
    /// message budget.
    /// </summary>
    LargeReplies = 1 << 4,

    /// <summary>
    /// The operation never waits behind ordinary requests for memory in the message budget. An ordinary request may
    /// hold its memory while it waits for this operation, so such a wait could cause a deadlock.
    /// </summary>
    Urgent = 1 << 5,

    /// <summary>
    /// The operation may wait for a load for up to <see cref="PeerHeader.WaitMilliseconds"/> milliseconds, and the
    /// sender can cancel the wait.
    /// </summary>
    MayWait = 1 << 6,

    /// <summary>The sender may store the operation's results in its near cache.</summary>
    NearCacheable = 1 << 7,

    /// <summary>The operation acquires, renews or releases a load lease.</summary>
    ManagesLease = 1 << 8,

    /// <summary>The operation's writes depend on the existing entry, so it is never resent without a reply.</summary>
    NotRepeatable = 1 << 9,

    /// <summary>The receiver needs an item's whole value in memory, so a large value is not streamed.</summary>
    BuffersValue = 1 << 10,

    /// <summary>
    /// The operation changes nothing and can work for seconds. It ends with an error if its client disconnects.
    /// </summary>
    EndsWithClient = 1 << 11,

    /// <summary>The request log omits the operation, because its items name no caller's key or are periodic.</summary>
    NotLogged = 1 << 12,
}
