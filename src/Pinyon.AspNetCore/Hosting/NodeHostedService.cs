using Microsoft.Extensions.Hosting;
using Pinyon.Peering;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// The hosted service that manages a node's cluster membership. It opens the peer port and joins the cluster before the
/// application serves requests, leaves the cluster when the application begins to stop, and closes the port after all
/// other services have stopped.
/// </summary>
/// <param name="server">The server of the peer port, or null if the node runs without a cluster.</param>
/// <param name="setup">The validated options of the node.</param>
/// <param name="identity">The node's TLS identity, which is disposed together with this service.</param>
internal sealed class NodeHostedService(PeerServer? server, NodeSetup setup, PeerIdentity? identity)
    : IHostedLifecycleService, IAsyncDisposable
{
    private readonly Lock _lock = new();

    /// <summary>
    /// True once the peer port is open. From then on other members may know this node, so it must leave the cluster at
    /// shutdown.
    /// </summary>
    private volatile bool _isMember;

    private Task? _leaveTask;

    public PeerServer? Server => server;

    /// <summary>
    /// The membership provider through which this node joins and leaves the cluster, or null if the node uses a fixed
    /// member list.
    /// </summary>
    public IJoinableMembershipProvider? Membership { get; init; }

    /// <summary>
    /// The node that imports its slots at startup and migrates them to other members at shutdown, or null if slot
    /// migration is not used.
    /// </summary>
    public PinyonNode? Node { get; init; }

    /// <summary>
    /// The host's lifetime, used to stop the application when another node already has this node's name.
    /// </summary>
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
                Membership.NameConflict.Register(() => Lifetime?.StopApplication());
            }

            if (Node is not null) await Node.JoinAsync(cancellationToken);
        }
        catch (NameConflictException)
        {
            // Mark this node as a non-member, so that shutdown does not announce that it leaves. Another node has the
            // same name, and the members would conclude that that node has left.
            _isMember = false;
            throw;
        }

        if (Node is { Self.Weight: 0 } && setup.Options.VerifiesClusterGroups)
        {
            await ClusterGroupValidator.ValidateAsync(Node, setup.Options.Groups, setup.Logger, cancellationToken);
        }
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => LeaveAsync(cancellationToken);

    /// <summary>
    /// Leaves the cluster gracefully. First migrates this node's entries to other members while it still serves
    /// requests, and then announces the leave. Later calls return the task of the first call.
    /// </summary>
    public Task LeaveAsync(CancellationToken cancellationToken = default)
    {
        lock (_lock)
        {
            if (!_isMember) return Task.CompletedTask;
            return _leaveTask ??= LeaveCoreAsync(cancellationToken);
        }
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) =>
        server is null ? Task.CompletedTask : server.StopAsync(cancellationToken);

    public async ValueTask DisposeAsync()
    {
        // Leave the cluster here if the host failed to start, because such a host is disposed without being stopped.
        // The node may already have imported entries, and leaving migrates them back to the other members.
        if (Lifetime is { ApplicationStarted.IsCancellationRequested: false }) await LeaveAsync();
        identity?.Dispose();
        if (server is not null) await server.DisposeAsync();
    }

    private async Task LeaveCoreAsync(CancellationToken cancellationToken)
    {
        using var migrationTimeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        migrationTimeout.CancelAfter(setup.Options.MigrationTimeout);
        if (Node is not null)
        {
            await Node.LeaveAsync(migrationTimeout.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (Membership is not null) await Membership.LeaveAsync();
    }
}
