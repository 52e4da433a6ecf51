namespace Pinyon.Peering.Connections;

/// <summary>
/// The type of a frame on a peer connection. Types with the highest bit set are the server's responses. The others are
/// sent by the client, except that both sides send <see cref="Watermarks"/> and <see cref="Groups"/>.
/// </summary>
internal enum FrameType : byte
{
    /// <summary>A keep-alive ping, which the server answers immediately, ahead of any waiting requests.</summary>
    Ping = 1,

    /// <summary>An encoded <see cref="Messages.PeerRequest"/>.</summary>
    Request = 2,

    /// <summary>Tells the server that the caller has cancelled the request with this ID and needs no reply.</summary>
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
    /// client's announcement with its own.
    /// </summary>
    Groups = 6,

    /// <summary>
    /// Asks whether the server's thread pool runs, which a bulk connection needs. The client repeats the frame until it
    /// gets a <see cref="PoolStatus"/>.
    /// </summary>
    PoolCheck = 7,

    /// <summary>The response to a <see cref="Ping"/>.</summary>
    Pong = 0x81,

    /// <summary>An encoded <see cref="Messages.PeerReply"/>, in response to a <see cref="Request"/>.</summary>
    Reply = 0x82,

    /// <summary>
    /// An error response to a request: a one-byte <see cref="RejectionCode"/> followed by a message in UTF-8.
    /// </summary>
    Rejection = 0x83,

    /// <summary>
    /// Tells the client that the reply is too large for this connection and must be fetched over the bulk connection.
    /// Contains the reply's ID and length.
    /// </summary>
    DeferredReply = 0x84,

    /// <summary>The response to a <see cref="PoolCheck"/>: the byte 1 if the pool runs, and otherwise 0.</summary>
    PoolStatus = 0x85,
}
