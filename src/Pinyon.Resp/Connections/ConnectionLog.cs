using System.Net;
using Microsoft.Extensions.Logging;

namespace Pinyon.Resp.Connections;

/// <summary>The log messages about client connections.</summary>
internal static partial class ConnectionLog
{
    [LoggerMessage(1, LogLevel.Warning, "Closed the connection of the Redis client {Client}: {Reason}.")]
    public static partial void LimitExceeded(ILogger logger, EndPoint? client, string reason);

    [LoggerMessage(2, LogLevel.Warning,
        "{Client} sent an HTTP request to the Redis port. Either the client has the wrong port, or a web page is "
            + "trying to run commands through a browser.")]
    public static partial void HttpRequest(ILogger logger, EndPoint? client);

    [LoggerMessage(3, LogLevel.Error, "A command of the Redis client {Client} failed unexpectedly. This is a bug.")]
    public static partial void CommandFailed(ILogger logger, Exception exception, EndPoint? client);

    [LoggerMessage(4, LogLevel.Warning,
        "Refused a Redis client, because the connection limit is reached. Close unused connections, or raise "
            + "--max-connections.")]
    public static partial void Refused(ILogger logger);

    [LoggerMessage(5, LogLevel.Warning, "The Redis port could not accept a connection: {Reason}")]
    public static partial void AcceptFailed(ILogger logger, string reason);

    [LoggerMessage(6, LogLevel.Warning,
        "The TLS handshake of the Redis client {Client} failed. Check that the client uses TLS (rediss://), and that "
            + "it trusts this node's certificate. {Reason}")]
    public static partial void HandshakeFailed(ILogger logger, EndPoint? client, string reason);

    [LoggerMessage(7, LogLevel.Warning, "Refused the Redis client {Client}. {Reason}")]
    public static partial void Denied(ILogger logger, EndPoint? client, string reason);
}
