namespace Pinyon.Server;

/// <summary>
/// A background task that starts once the server accepts client requests, and finishes before the node migrates its
/// entries at shutdown.
/// </summary>
internal interface IServerTask
{
    /// <summary>Runs the background task until it completes or the server begins to shut down.</summary>
    /// <param name="cancellationToken">Cancelled when the server begins to shut down.</param>
    Task RunAsync(CancellationToken cancellationToken);
}
