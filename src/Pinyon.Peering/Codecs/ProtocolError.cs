using Pinyon.Messages;

namespace Pinyon.Peering.Codecs;

/// <summary>The reason why a message from another member could not be decoded or failed validation.</summary>
internal enum ProtocolError
{
    None,

    /// <summary>The message is truncated, has trailing bytes, or contains invalid UTF-8.</summary>
    Malformed,

    /// <summary>
    /// The message has an operation or field that this version does not support and cannot safely skip.
    /// </summary>
    Unsupported,

    /// <summary>The request's header is empty.</summary>
    NoHeader,

    /// <summary>The group name is empty or longer than 255 characters.</summary>
    BadGroup,

    /// <summary>The lease holder's name in the request header is longer than 255 characters.</summary>
    BadLeaseHolder,

    /// <summary>The request has no items, but its operation requires at least one.</summary>
    NoItems,

    /// <summary>
    /// The message has more items than <see cref="RequestCodec.MaxItems"/>, or more than its operation allows.
    /// </summary>
    TooManyItems,

    EmptyKey,

    /// <summary>
    /// A key is longer than <see cref="CacheKey.MaxLength"/> bytes, or the operation does not allow a key.
    /// </summary>
    KeyTooLong,

    /// <summary>A duration in milliseconds does not fit in a signed 64-bit integer.</summary>
    BadDuration,

    UnknownCondition,

    /// <summary>An item has more than <see cref="PeerItem.MaxTags"/> tags.</summary>
    TooManyTags,

    /// <summary>A tag is empty or longer than <see cref="PeerItem.MaxTagLength"/> bytes.</summary>
    BadTag,

    /// <summary>A replicated item has no entry state, or an entry state has no version.</summary>
    NoState,

    UnknownStatus,

    /// <summary>
    /// An item's update is missing, has an unknown kind or a negative offset, or is attached to an operation other than
    /// <see cref="PeerOperation.Update"/>.
    /// </summary>
    BadUpdate,

    /// <summary>
    /// An item's scan parameters are missing, have a count of zero or an overlong pattern, or are attached to an
    /// operation other than <see cref="PeerOperation.Scan"/>.
    /// </summary>
    BadScan,

    /// <summary>
    /// A <see cref="PeerStatus.Moved"/> result has no owner or an owner with an invalid name, address or weight, or
    /// another result has an owner.
    /// </summary>
    BadOwner,
}
