namespace Pinyon.Messages;

/// <summary>
/// The operations that one cluster member can request from another. The numeric values are part of the wire format.
/// </summary>
internal enum PeerOperation : byte
{
    /// <summary>Looks up keys without calling the loader. A key that is not cached is reported as not found.</summary>
    Get,

    /// <summary>
    /// Looks up keys and loads the missing ones, waiting for the loads for up to
    /// <see cref="PeerHeader.WaitMilliseconds"/> milliseconds.
    /// </summary>
    Load,

    /// <summary>Stores a value if the item's condition holds.</summary>
    Set,

    /// <summary>Removes an entry if the item's condition holds.</summary>
    Delete,

    /// <summary>
    /// Invalidates all of the group's entries on the receiver. Broadcast to every member, with a single item that has
    /// no key.
    /// </summary>
    Clear,

    /// <summary>
    /// Invalidates the receiver's entries that have one of the given tags. Broadcast to every member. Each item's key
    /// is a tag.
    /// </summary>
    RemoveTag,

    /// <summary>Returns an entry's metadata without its value, for diagnostics. Does not call the loader.</summary>
    Explain,

    /// <summary>
    /// Removes the given keys from the receiver's near cache. An owner sends this request to the members that cache
    /// copies of its entries.
    /// </summary>
    Invalidate,

    /// <summary>
    /// Sends entries with their versions from an owner to a replica. If the replica already has a higher version of an
    /// entry, it retains that version.
    /// </summary>
    Replicate,

    /// <summary>
    /// Renews the read lease that lets the sender serve entries from its near cache. The request has no items, and its
    /// group is ignored.
    /// </summary>
    RenewReadLease,

    /// <summary>
    /// Atomically reads, modifies and writes one entry at its owner. The single item's <see cref="PeerUpdate"/>
    /// describes the change.
    /// </summary>
    Update,

    /// <summary>
    /// Resets an entry's idle timer and returns its metadata without the value. Does not call the loader.
    /// </summary>
    Touch,

    /// <summary>
    /// Lists or counts one page of the keys that the receiver serves. The single item has a <see cref="PeerScan"/>, and
    /// a key that only routes the request to the owner of its slot.
    /// </summary>
    Scan,

    /// <summary>
    /// Tells the receiver about the sender's slots. The item and the result each have a
    /// <see cref="SlotStatusMessage"/>. A receiver that has not joined the cluster replies
    /// <see cref="PeerStatus.Busy"/>.
    /// </summary>
    ExchangeSlotStatus,

    /// <summary>Drops the receiver's old entries in some slots. The item has <see cref="ForgottenRemovals"/>.</summary>
    DropEntries,

    /// <summary>
    /// Delivers messages to the receiver's subscribers. Each item has a channel as its key, the message as its value,
    /// and a <see cref="ChannelScope"/>. Only clients that may read the request's group receive the messages. A result
    /// has a <see cref="SubscriberCount"/>.
    /// </summary>
    Publish,

    /// <summary>
    /// Acquires a key's load lease, which permits one caller in the cluster to load the key. The request waits for up
    /// to <see cref="PeerHeader.WaitMilliseconds"/> milliseconds.
    /// </summary>
    /// <remarks>
    /// Each item has a <see cref="LoadLeaseRequest"/>. The result <see cref="PeerStatus.Found"/> means that a different
    /// version is now cached, so no load is needed. <see cref="PeerStatus.NotFound"/> means that the sender should
    /// retry.
    /// </remarks>
    AcquireLoadLease,

    /// <summary>
    /// Extends the sender's load lease (its exclusive permission to load a key) while the load is still running.
    /// </summary>
    /// <remarks>
    /// Each item has a <see cref="LoadLeaseRenewal"/>. The result <see cref="PeerStatus.LoadOverdue"/> means that the
    /// load has exceeded its timeout but may still store its value. <see cref="PeerStatus.NotFound"/> means that the
    /// lease is gone.
    /// </remarks>
    RenewLoadLease,

    /// <summary>
    /// Releases the sender's load lease (its exclusive permission to load a key) without storing a value.
    /// </summary>
    /// <remarks>
    /// Each item has the entry's tags and a <see cref="LoadLeaseRelease"/>. The result <see cref="PeerStatus.Ok"/>
    /// means that the key was neither written nor invalidated during the load.
    /// </remarks>
    ReleaseLoadLease,

    /// <summary>
    /// Stores the value that the sender has loaded, provided that the sender still holds the key's load lease (the
    /// exclusive permission to load the key). Each item has a <see cref="LoadLeaseWrite"/>.
    /// </summary>
    SetWithLoadLease,

    /// <summary>
    /// Tells a replica or migration target which entries were read recently. Each item has a <see cref="ReadReport"/>.
    /// The result <see cref="PeerStatus.NotFound"/> means that the receiver lacks the entry or has an older version.
    /// </summary>
    ReportReads,

    /// <summary>
    /// Invalidates the receiver's entries whose keys start with a prefix. Broadcast to every member. The single item's
    /// key is the prefix.
    /// </summary>
    RemovePrefix,

    /// <summary>
    /// Returns the receiver's description of its own state, as JSON in the result's value. The single item has a
    /// <see cref="ReportRequest"/> and no key, and the group is ignored.
    /// </summary>
    GetReport,

    /// <summary>
    /// Runs procedures that only read. Each item has a <see cref="PeerProcedure"/>, and its value is the argument.
    /// </summary>
    ReadProcedure,

    /// <summary>Runs procedures whose writes do not depend on the existing entries, and so can be repeated.</summary>
    WriteProcedure,

    /// <summary>Runs procedures whose writes depend on the existing entries.</summary>
    UpdateProcedure,

    /// <summary>
    /// Counts the receiver's subscribers. Each item has a channel as its key and a <see cref="ChannelScope"/>, and each
    /// result has a <see cref="SubscriberCount"/>.
    /// </summary>
    CountSubscribers,

    /// <summary>
    /// Lists the receiver's subscribed channels or patterns as a <see cref="NameList"/>. The single item has a glob as
    /// its key and a <see cref="ChannelScope"/>.
    /// </summary>
    ListSubscriptions,

    /// <summary>
    /// Asks to be told when keys change. Each item has a <see cref="KeyWatch"/> or a <see cref="WatchLeaseRenewal"/>. A
    /// result has a <see cref="WatchLeaseGrant"/> if the sender holds a watch lease.
    /// </summary>
    WatchKeys,

    /// <summary>
    /// Tells the holder of a watch lease that keys have changed. Each item has a <see cref="ChangeReport"/>.
    /// </summary>
    ReportChanges,

    /// <summary>
    /// Makes the receiver start pinging members, because it may soon be their fallback node, or relay a broadcast to
    /// them. Each item's key is the name of a member.
    /// </summary>
    ProbeMembers,

    /// <summary>
    /// Announces the removal of the tag or prefix in the single item's key, which has an <see cref="UpcomingRemoval"/>.
    /// <see cref="PeerStatus.Ok"/> confirms that the receiver has stopped serving its cached copies of the affected
    /// entries. <see cref="PeerStatus.Busy"/> asks the sender to delay the removal.
    /// </summary>
    AnnounceRemoval,

    /// <summary>
    /// Renews, commits or aborts the receiver's part of a distributed transaction. The single item has a
    /// <see cref="TransactionControl"/>. <see cref="PeerStatus.Conflict"/> means that the receiver has written nothing.
    /// </summary>
    ControlTransaction,

    /// <summary>
    /// Asks how many replicas have all writes that the receiver has acknowledged in the group. The single item is
    /// empty, and its result has a <see cref="ReplicaConfirmation"/>.
    /// </summary>
    ConfirmReplicas,

    /// <summary>
    /// A client's heartbeat. The single item is empty, and its result has a <see cref="Topology"/> unless the receiver
    /// is still joining. Without <see cref="PeerHeader.UsesNearCache"/>, the client also releases its read lease.
    /// </summary>
    GetTopology,

    /// <summary>Tells a client that routing has changed. The single item has a <see cref="Topology"/>.</summary>
    UpdateTopology,

    /// <summary>
    /// Ends the receiver's cached copies in whole slots. The single item has a <see cref="SlotInvalidation"/>.
    /// </summary>
    InvalidateSlots,

    /// <summary>
    /// The first phase of a tag removal whose caller waits for only one round trip. The single item has a tag as its
    /// key, and a <see cref="RemovalStep"/>. <see cref="PeerStatus.Ok"/> confirms that neither the receiver nor its
    /// clients serve the affected entries any longer.
    /// </summary>
    PrepareRemoval,

    /// <summary>The second phase of that removal, which has its <see cref="RemovalStep.Watermark"/>.</summary>
    CommitRemoval,
}
