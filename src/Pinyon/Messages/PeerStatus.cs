namespace Pinyon.Messages;

/// <summary>
/// The outcome of one item of a request to another member. The numeric values are part of the wire format.
/// </summary>
internal enum PeerStatus : byte
{
    /// <summary>The entry existed: a read returned it, a delete removed it, or an update changed it.</summary>
    Found,

    /// <summary>There was no entry to return, remove or update.</summary>
    NotFound,

    /// <summary>
    /// The value was stored. For an update, this status also means that the entry did not exist before.
    /// </summary>
    Stored,

    /// <summary>
    /// The receiver does not own the key and changed nothing. <see cref="PeerResult.Owner"/> names the member to
    /// redirect to.
    /// </summary>
    Moved,

    /// <summary>
    /// The write was not applied because it arrived after its deadline, or because its version is more than a day ahead
    /// of the receiver's clock. <see cref="PeerResult.Version"/> holds the receiver's clock.
    /// </summary>
    DeadlineExceeded,

    /// <summary>The entry is too large for the owner's store.</summary>
    TooLarge,

    /// <summary>The receiver has no group with the requested name.</summary>
    NoSuchGroup,

    /// <summary>
    /// The values of earlier items filled the reply, so the caller must request this item again. Never the status of
    /// the first result.
    /// </summary>
    NotSent,

    /// <summary>
    /// The loader failed, and <see cref="PeerResult.Value"/> holds its error message in UTF-8. The caller does not
    /// retry the load on another member.
    /// </summary>
    LoadFailed,

    /// <summary>
    /// The write's condition did not hold, so nothing changed. <see cref="PeerResult.Version"/> is the entry's current
    /// version, or zero if there is no entry.
    /// </summary>
    ConditionFailed,

    /// <summary>
    /// The request timed out while waiting for the group's limit on concurrent loads, or for the message budget.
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
    /// The receiver is a fallback node for the key and rejected the write, either because it can reach a member that
    /// precedes it in the preference list, or because the write depends on an existing entry that the receiver may not
    /// have. Nothing changed.
    /// </summary>
    RejectedByFallback,

    /// <summary>
    /// The entry still has the version and flags that the sender of the get already knows, so the value is omitted.
    /// </summary>
    Unchanged,

    /// <summary>
    /// The sender has acquired the load lease and may load the key. <see cref="PeerResult.Version"/> is the lease
    /// token, and <see cref="PeerResult.Flags"/> holds <c>LoadLeaseFlags</c>.
    /// </summary>
    LoadLeaseGranted,
}
