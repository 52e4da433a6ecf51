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

    /// <summary>The sender's name is longer than 255 characters.</summary>
    BadSender,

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

    UnknownStatus,

    /// <summary>A field of a <see cref="PeerDetail"/> has an invalid value.</summary>
    BadDetail,

    /// <summary>An item lacks the <see cref="PeerDetail"/> of its operation, or has one of another type.</summary>
    WrongDetail,

    /// <summary>
    /// A result's <see cref="PeerResult.Owner"/> is missing, is not allowed for its status, or has an invalid name,
    /// address or weight.
    /// </summary>
    BadOwner,
}
