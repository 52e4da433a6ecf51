using Microsoft.Extensions.Hosting;
using Pinyon.Peering;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>Opens a node's port before the application serves anything, and closes it when everything else has stopped.
/// </summary>
/// <param name="server">The port; null: the node is alone.</param>
/// <param name="setup">The options of the node.</param>
/// <param name="identity">Ends with the port.</param>
internal sealed class PeerPort(PeerServer? server, NodeSetup setup, PeerIdentity? identity)
    : IHostedLifecycleService, IAsyncDisposable
{
    private readonly Lock _lock = new();

    /// <summary>Whether other members may know this node.</summary>
    private volatile bool _isMember;

    private Task? _leave;

    public PeerServer? Server => server;

    /// <summary>Where this node joins and leaves; null = it has a list of members.</summary>
    public IJoinedMembership? Membership { get; init; }

    /// <summary>The node, which takes its slots over at the start and gives them away at the end; null: it does not.
    /// </summary>
    public PinyonNode? Node { get; init; }

    /// <summary>Ends the application if another node has this node's name.</summary>
    public IHostApplicationLifetime? Lifetime { get; init; }

    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        if (server is null) return;
        await server.StartAsync(cancellationToken);
        _isMember = true;
        try
        {
            if (Membership is not null)
            {
                await Membership.JoinAsync(cancellationToken);
                Membership.NameTaken.Register(() => Lifetime?.StopApplication());
            }

            if (Node is not null) await Node.JoinAsync(cancellationToken);
        }
        catch (NameTakenException)
        {
            _isMember = false;   // others would take its leave for that of the node that has the name
            throw;
        }

        if (Node is { Self.Weight: 0 } && setup.Options.ChecksGroups)
        {
            await ClusterGroups.CheckAsync(Node, setup.Options.Groups, setup.Logger, cancellationToken);
        }
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => LeaveAsync(cancellationToken);

    /// <summary>The entries go first, while this node still answers; then the others learn that it leaves. Later calls
    /// wait for the first one.</summary>
    public Task LeaveAsync(CancellationToken cancellationToken = default)
    {
        lock (_lock) return _isMember ? _leave ??= LeaveOnceAsync(cancellationToken) : Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) =>
        server is null ? Task.CompletedTask : server.StopAsync(cancellationToken);

    public async ValueTask DisposeAsync()
    {
        // A host that fails to start is disposed without being stopped, and the node may have entries already.
        if (Lifetime is { ApplicationStarted.IsCancellationRequested: false }) await LeaveAsync();
        identity?.Dispose();
        if (server is not null) await server.DisposeAsync();
    }

    private async Task LeaveOnceAsync(CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(setup.Options.MigrationTimeout);
        if (Node is not null)
        {
            await Node.LeaveAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (Membership is not null) await Membership.LeaveAsync();
    }
}
