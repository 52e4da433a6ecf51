namespace Pinyon;

/// <summary>The reason why a cache operation failed with a <see cref="CacheException"/>.</summary>
public enum CacheFailure
{
    /// <summary>
    /// The key's owner could not be reached, or the connection broke before the reply was complete, and no fallback
    /// node could serve the request.
    /// </summary>
    OwnerUnreachable,

    /// <summary>
    /// The key's owner did not reply within the request timeout, or a load timed out. A write may or may not have been
    /// applied.
    /// </summary>
    TimedOut,

    /// <summary>
    /// The value exceeds the size limit of the owner's store, of a message between members, or of a batch read.
    /// </summary>
    TooLarge,

    /// <summary>
    /// Every attempt of the write reached the key's owner after the write's deadline. Unlike after
    /// <see cref="TimedOut"/>, the write is known not to have been applied.
    /// </summary>
    NotAppliedInTime,

    /// <summary>
    /// The members disagree about which of them owns the key, and following the redirect did not resolve the conflict.
    /// Or an update has waited too long for an owner that is catching up after an outage. Nothing was changed.
    /// </summary>
    OwnershipConflict,

    /// <summary>
    /// The key's owner cannot store the group: it stores too many groups that it does not declare, or the members
    /// disagree on <see cref="GroupOptions.UseHashTags"/> or <see cref="GroupOptions.Placement"/>.
    /// </summary>
    NoSuchGroup,

    /// <summary>The key's owner sent a reply that is malformed or does not match the request.</summary>
    InvalidReply,

    /// <summary>
    /// The group's loader failed, and the exception carries the loader's message. The load is not retried on another
    /// member.
    /// </summary>
    LoadFailed,

    /// <summary>
    /// The request was rejected because of overload: the group's limit on concurrent loads would not let the load
    /// finish in time, too many requests are already queued for the owner, the message budget of this node or the
    /// owner had no space in time, or there are too many load leases or callers that wait for them. A write was not
    /// applied.
    /// </summary>
    Busy,

    /// <summary>
    /// A conditional write or an atomic update was sent, but no reply arrived. Or the key's owner froze for many
    /// seconds while a write waited for its replica. The write was applied either once or not at all, and is never
    /// retried automatically. Read the key before you try again.
    /// </summary>
    OutcomeUnknown,

    /// <summary>
    /// An increment failed because the stored value is not a 64-bit decimal integer. The entry is unchanged.
    /// </summary>
    NotANumber,

    /// <summary>An increment failed because the sum would overflow a 64-bit integer. The entry is unchanged.</summary>
    Overflow,

    /// <summary>
    /// The key's value cannot be read or updated as bytes, because it is a Redis collection, such as a hash. The entry
    /// is unchanged. It can still be replaced, removed or given another expiration. In a typed group's batch, a value
    /// could not be converted from or to the group's type, and the inner exception says why.
    /// </summary>
    WrongType,

    /// <summary>
    /// The group is full on the key's owner or replica, and its eviction settings forbid evicting entries to make
    /// space. The write was not applied.
    /// </summary>
    OutOfMemory,

    /// <summary>
    /// This node has not joined its cluster yet: it has never reached its minimum of members, or the members refuse its
    /// credentials. Or this node is cut off from most of its cluster, or is a client that reaches no server. The
    /// operation had no effect, and can be repeated later or on another node.
    /// </summary>
    NotJoined,

    /// <summary>
    /// A conditional write or an atomic update was not applied, because it could have used a missing or old entry: the
    /// key's owner has stopped answering, or reaches fewer than its minimum of members. It can be repeated later.
    /// </summary>
    UpdateRefused,
}
