using Microsoft.Extensions.Hosting;
using Pinyon.Membership;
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
        if (Membership is not null)
        {
            await Membership.JoinAsync(cancellationToken);
            Membership.NameTaken.Register(() => Lifetime?.StopApplication());
        }

        if (Node is not null) await Node.JoinAsync(cancellationToken);
        if (Node is { Self.Weight: 0 } && setup.Options.ChecksGroups) await CheckGroupsAsync(Node, cancellationToken);
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>The entries go first, while this node still answers; then the others learn that it leaves.</summary>
    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(setup.Options.HandoffTime);
        if (Node is not null)
        {
            await Node.LeaveAsync(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (Membership is not null) await Membership.LeaveAsync();
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) =>
        server is null ? Task.CompletedTask : server.StopAsync(cancellationToken);

    public ValueTask DisposeAsync()
    {
        identity?.Dispose();
        return server?.DisposeAsync() ?? default;
    }

    private async Task CheckGroupsAsync(PinyonNode node, CancellationToken cancellationToken)
    {
        try
        {
            await ClusterGroups.CheckAsync(node, setup.Options.Groups, setup.Logger, cancellationToken);
        }
        catch when (Membership is not null)
        {
            await Membership.LeaveAsync();   // a host that fails to start is not stopped
            throw;
        }
    }
}
