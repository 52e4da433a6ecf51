using System.Runtime.InteropServices;

namespace Pinyon.Diagnostics;

/// <summary>
/// The statistics of the peer port, on which a node accepts connections from other members: current usage, and
/// rejections since the node started.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PeerPortStatistics
{
    /// <summary>The number of accepted connections that have not completed their handshake.</summary>
    public long PendingConnections { get; init; }

    /// <summary>The number of open peer connections that use TCP without a tunnel.</summary>
    public long PeerConnections { get; init; }

    /// <summary>The number of open peer connections that use a tunnel, such as gRPC.</summary>
    public long TunneledConnections { get; init; }

    /// <summary>The number of applications that are connected as clients.</summary>
    public long ClientConnections { get; init; }

    /// <summary>
    /// The number of connections that the node closed because of a handshake timeout, a protocol violation or a
    /// connection limit.
    /// </summary>
    public long Closed { get; init; }

    /// <summary>
    /// The number of requests that were rejected because too many requests of the same kind were already waiting.
    /// </summary>
    public long Rejected { get; init; }

    /// <summary>
    /// The number of contacts, in either direction, that were refused because the other node is not a member of this
    /// cluster.
    /// </summary>
    public long ForeignContacts { get; init; }

    /// <summary>
    /// The bytes buffered for partly received frames and unread replies on all peer connections. Connections that
    /// buffer less than 64 KB are not counted.
    /// </summary>
    public long BufferedBytes { get; init; }
}
