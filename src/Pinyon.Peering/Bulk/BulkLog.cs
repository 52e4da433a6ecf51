using Microsoft.Extensions.Logging;

namespace Pinyon.Peering.Bulk;

/// <summary>Log messages of the gRPC service for large messages.</summary>
internal static partial class BulkLog
{
    [LoggerMessage(1, LogLevel.Warning,
        "Handling a {Operation} request from another member failed after the request had been cancelled or timed out.")]
    public static partial void AbandonedHandlerFailed(
        ILogger logger, Messages.PeerOperation operation, Exception exception);
}
