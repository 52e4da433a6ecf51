using Microsoft.Extensions.Logging;

namespace Pinyon.Peering.Bulk;

/// <summary>Log messages of the gRPC service for large messages.</summary>
internal static partial class BulkLog
{
    [LoggerMessage(1, LogLevel.Warning,
        "This node failed to handle a {Operation} request from another member. The request had already been cancelled "
        + "or had timed out, so the member did not receive this error.")]
    public static partial void AbandonedHandlerFailed(
        ILogger logger, Messages.PeerOperation operation, Exception exception);
}
