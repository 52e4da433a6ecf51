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

    /// <summary>
    /// The name of the sender that requests a read lease, given in the request header, is longer than 255 characters.
    /// </summary>
    BadLeaseHolder,

    /// <summary>The request has no items, but its operation requires at least one.</summary>
    NoItems,

    /// <summary>
    /// The message has more items than <see cref="RequestCodec.MaxItems"/>, or more than its operation allows.
    /// </summary>
    TooManyItems,

    EmptyKey,

    /// <summary>A key is longer than the operation allows, or the operation does not allow a key.</summary>
    KeyTooLong,

    /// <summary>A duration in milliseconds does not fit in a signed 64-bit integer.</summary>
    BadDuration,

    UnknownCondition,

    /// <summary>An item has more than <see cref="PeerItem.MaxTags"/> tags.</summary>
    TooManyTags,

    /// <summary>A tag is empty or longer than <see cref="PeerItem.MaxTagLength"/> bytes.</summary>
    BadTag,

    /// <summary>
    /// An item of a replication request lacks its <see cref="PeerEntryState"/>, or a <see cref="PeerEntryState"/> has
    /// version zero.
    /// </summary>
    NoState,

    UnknownStatus,

    /// <summary>
    /// An item's update parameters are invalid. They are missing from a <see cref="PeerOperation.Update"/> request, are
    /// present in another request, or have an unknown kind or a negative offset.
    /// </summary>
    BadUpdate,

    /// <summary>
    /// An item's scan parameters are invalid. They are missing from a <see cref="PeerOperation.Scan"/> request, are
    /// present in another request, or have a count of zero or a pattern that is too long.
    /// </summary>
    BadScan,

    /// <summary>
    /// An item's transaction is missing from a request that runs transactions, is present in another request, or has an
    /// invalid procedure name.
    /// </summary>
    BadTransaction,

    /// <summary>
    /// A result's owner field is invalid. A redirect (<see cref="PeerStatus.Moved"/>) must name an owner with a valid
    /// name, address and weight, and other results must not name an owner.
    /// </summary>
    BadOwner,
}
