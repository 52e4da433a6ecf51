namespace Pinyon.Peering.Connections;

/// <summary>
/// The type of a frame on a peer connection. Types with the highest bit set are responses. Both sides can send all
/// types, except that only the opening side sends <see cref="Gossip"/>.
/// </summary>
internal enum FrameType : byte
{
    /// <summary>A ping, which the other side answers immediately, ahead of any waiting requests.</summary>
    Ping = 1,

    /// <summary>An encoded <see cref="Messages.PeerRequest"/>.</summary>
    Request = 2,

    /// <summary>Abandons the request with this ID, and ends the transfers of the request and of its reply.</summary>
    Cancel = 3,

    /// <summary>
    /// The invalidation watermarks of one group: the versions at or below which its entries count as removed. Both
    /// sides send these frames after the hello message, and there is no response.
    /// </summary>
    Watermarks = 4,

    /// <summary>A membership gossip message. Its request ID is zero, and there is no response.</summary>
    Gossip = 5,

    /// <summary>
    /// An encoded <see cref="Messages.GroupAnnouncement"/>, with a request ID of zero. The server responds to the
    /// client's announcement with its own, and sends its own again before a reply if it has changed.
    /// </summary>
    Groups = 6,

    /// <summary>The <see cref="Transfers.TransferStart"/> of a request that does not fit in one frame.</summary>
    LargeRequest = 7,

    /// <summary>The next bytes of the body of a large request or reply.</summary>
    Data = 8,

    /// <summary>Allows the other side to send more bytes (u32); see <see cref="Transfers.SendFlowControl"/>.</summary>
    Credit = 9,

    /// <summary>The response to a <see cref="Ping"/>.</summary>
    Pong = 0x81,

    /// <summary>An encoded <see cref="Messages.PeerReply"/>, in response to a <see cref="Request"/>.</summary>
    Reply = 0x82,

    /// <summary>
    /// An error response to a request: a one-byte <see cref="RejectionCode"/> followed by a message in UTF-8.
    /// </summary>
    Rejection = 0x83,

    /// <summary>The <see cref="Transfers.TransferStart"/> of a reply that does not fit in one frame.</summary>
    LargeReply = 0x84,

    /// <summary>
    /// Precedes the reply to a <see cref="Messages.SharedFrame"/>: the item at a position (u8) and its caller's later
    /// items have become a request of their own. That request's ID is this ID plus one plus the position.
    /// </summary>
    Detached = 0x85,
}
