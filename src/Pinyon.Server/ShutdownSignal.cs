namespace Pinyon.Server;

/// <summary>
/// Signals that the server is about to close its client connections, so that requests with long waits end instead of
/// delaying the exit. <see cref="IHostApplicationLifetime.ApplicationStopping"/> fires too early for that, because the
/// node keeps serving clients while it migrates its entries.
/// </summary>
internal sealed class ShutdownSignal : IHostedLifecycleService, IDisposable
{
    private readonly CancellationTokenSource _shutdown = new();

    public CancellationToken Token => _shutdown.Token;

    public Task StoppingAsync(CancellationToken cancellationToken) => _shutdown.CancelAsync();

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public void Dispose() => _shutdown.Dispose();
}
