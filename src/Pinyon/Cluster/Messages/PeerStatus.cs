namespace Pinyon.Messages;

/// <summary>
/// The outcome of one item of a request to another member. The numeric values are part of the wire format.
/// </summary>
internal enum PeerStatus : byte
{
    /// <summary>The key has an entry, which the request has not changed.</summary>
    Found,

    /// <summary>There was no entry to return, remove or update.</summary>
    NotFound,

    /// <summary>
    /// The value was stored. For an update, this status also means that the entry did not exist before.
    /// </summary>
    Stored,

    /// <summary>
    /// The receiver does not own the key and changed nothing. <see cref="PeerResult.Owner"/> names the other
    /// member to redirect to.
    /// </summary>
    Moved,

    /// <summary>
    /// The write was not applied because it arrived after its deadline, or because its version is more than a day ahead
    /// of the receiver's clock. The result has a <see cref="ClockRejection"/>.
    /// </summary>
    DeadlineExceeded,

    /// <summary>The entry is too large for the owner's store.</summary>
    TooLarge,

    /// <summary>The receiver has no storage for the requested group, and cannot create it.</summary>
    NoSuchGroup,

    /// <summary>
    /// The item's value was not sent, because the values of earlier items already filled the reply. The caller must
    /// request this item again. The first result of a reply never has this status.
    /// </summary>
    NotSent,

    /// <summary>
    /// The loader failed, and the result has a <see cref="PeerError"/>. The caller does not retry the load on another
    /// member.
    /// </summary>
    LoadFailed,

    /// <summary>
    /// The write's condition did not hold, so nothing changed. <see cref="PeerResult.Version"/> is the entry's current
    /// version, or zero if there is no entry.
    /// </summary>
    ConditionFailed,

    /// <summary>
    /// The receiver is overloaded. The request timed out while it waited to start a load (each group limits its
    /// concurrent loads), or while it waited for memory in the message budget.
    /// </summary>
    Busy,

    /// <summary>The load did not complete within the time that the request was allowed to wait.</summary>
    TimedOut,

    /// <summary>
    /// An increment failed because the stored value is not a 64-bit decimal integer. Nothing changed.
    /// </summary>
    NotANumber,

    /// <summary>An increment failed because the sum would overflow a 64-bit integer. Nothing changed.</summary>
    Overflow,

    /// <summary>
    /// The write was rejected by a fallback node that can still reach the key's owner or an earlier fallback node.
    /// Nothing changed.
    /// </summary>
    RejectedByFallback,

    /// <summary>The entry still matches the <see cref="CachedCopy"/> of the get, so the value is omitted.</summary>
    Unchanged,

    /// <summary>
    /// The sender holds the load lease, which is the exclusive permission to load the key. A result of
    /// <see cref="PeerOperation.AcquireLoadLease"/> has a <see cref="LoadLeaseGrant"/>.
    /// </summary>
    LoadLeaseGranted,

    /// <summary>An update needs a string, but the entry has another data type. Nothing changed.</summary>
    WrongType,

    /// <summary>The receiver's store is full, and may not evict entries to make space. Nothing changed.</summary>
    OutOfMemory,

    /// <summary>The procedure ran, and <see cref="PeerResult.Value"/> holds its result.</summary>
    Executed,

    /// <summary>The procedure did not run, because the receiver does not own all its slots.</summary>
    SeveralOwners,

    /// <summary>The procedure did not run, because the receiver has no procedure of that name.</summary>
    NoSuchProcedure,

    /// <summary>
    /// The procedure ran, and its writes stay. Its result was dropped, because it exceeds a size limit or the message
    /// budget had no space for it.
    /// </summary>
    ResultTooLarge,

    /// <summary>
    /// The procedure threw an exception, and the result has a <see cref="PeerError"/>. The procedure's
    /// earlier writes stay.
    /// </summary>
    ProcedureFailed,

    /// <summary>
    /// The procedure did not run, because it would copy more than <see cref="PeerProcedure.MaxCopiedBytes"/>. The
    /// result has a <see cref="ProcedureSize"/>.
    /// </summary>
    NeedsMemory,

    /// <summary>
    /// The receiver does not accept a replicated entry, for example because it is not, or not yet, a replica of the
    /// entry's slot. The sender tries again as long as it replicates the slot to the receiver.
    /// </summary>
    Refused,

    /// <summary>
    /// The request waited for another caller's load, whose result was private. The sender asks again with
    /// <see cref="PeerReadOptions.IsPrivate"/>.
    /// </summary>
    NotShared,

    /// <summary>The operation did not run, because a transaction or a clear held one of its keys.</summary>
    Locked,

    /// <summary>
    /// The sender must abort its distributed transaction, and can start it again. An older transaction needs a key, a
    /// slot is migrating, an entry was evicted, memory is short, or the locks have expired.
    /// </summary>
    Conflict,

    /// <summary>A delete has removed the key's entry.</summary>
    Removed,

    /// <summary>An update has changed an existing entry.</summary>
    Updated,

    /// <summary>A request without a more specific status has succeeded.</summary>
    Ok,

    /// <summary>The sender's load has exceeded its timeout, but may still store its value.</summary>
    LoadOverdue,

    /// <summary>The procedure did not finish in the time that it was given, and has written nothing.</summary>
    TookTooLong,

    /// <summary>The procedure did not run, because of its <see cref="PeerProcedure.MaxEarlierBytes"/>.</summary>
    Skipped,

    /// <summary>
    /// The receiver has not applied an update, because the key's last owner is silent, or because the receiver reaches
    /// too few members.
    /// </summary>
    UpdateRefused,

    /// <summary>
    /// The receiver has not applied an update, because another member may have writes that it lacks. It names itself as
    /// the owner, and the caller retries shortly.
    /// </summary>
    UpdatePostponed,

    /// <summary>
    /// The receiver has changed nothing, and expects to serve the item if it arrives again in a new request, for
    /// example once its slot has migrated. <see cref="PeerResult.Owner"/> names the receiver.
    /// </summary>
    TryAgain,

    /// <summary>
    /// The procedure has changed nothing, and needs a distributed transaction. It cannot buffer and reserve its writes
    /// in one call.
    /// </summary>
    NeedsTransaction,

    /// <summary>
    /// A distributed transaction's call did not run, because the slot of a key is migrating. The coordinator repeats
    /// the call.
    /// </summary>
    SlotMigrating,

    /// <summary>
    /// The write did not run, because it must wait for something, and so cannot rely on its key's lock. The executing
    /// node repeats it in a <c>WriteSequence</c>, and never returns this status to a caller.
    /// </summary>
    NeedsSequence,

    /// <summary>
    /// The key's load has started, and outlasts the request or leaves too little time to send a large value. The result
    /// has a <see cref="RunningLoad"/>, with which the sender asks again.
    /// </summary>
    LoadRunning,
}
