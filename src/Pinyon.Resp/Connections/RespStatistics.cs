namespace Pinyon.Resp.Connections;

/// <summary>The counters of a <see cref="RespServer"/> since it was started.</summary>
internal sealed record RespStatistics
{
    /// <summary>The number of open connections.</summary>
    public int ConnectedClients { get; init; }

    /// <summary>The number of connections that were accepted.</summary>
    public long ConnectionsReceived { get; init; }

    /// <summary>The number of connections that were refused at the connection limit.</summary>
    public long ConnectionsRejected { get; init; }

    /// <summary>The number of connections that were closed for exceeding a timeout or a buffer limit.</summary>
    public long LimitDisconnections { get; init; }

    /// <summary>The number of commands that were accepted for execution.</summary>
    public long Commands { get; init; }

    /// <summary>The number of error replies that this node has produced for its own clients.</summary>
    public long ErrorReplies { get; init; }

    public long BytesReceived { get; init; }

    public long BytesSent { get; init; }

    /// <summary>The used part of <see cref="RespOptions.BufferBytes"/>.</summary>
    public long BufferBytes { get; init; }
}
