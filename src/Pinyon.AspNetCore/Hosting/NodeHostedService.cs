using System.Net.Sockets;
using Microsoft.Extensions.Hosting;
using Pinyon.AspNetCore.Discovery;
using Pinyon.Peering;
using Pinyon.Peering.Identity;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// The hosted service that manages a node's cluster membership. It opens the peer port and joins the cluster before the
/// application serves requests, leaves the cluster when the application begins to stop, and closes the port after all
/// other services have stopped.
/// </summary>
/// <remarks>
/// The node is started by the host or by the first cache request, whichever comes first. If the host never starts, the
/// node leaves the cluster when this service is disposed or the process exits.
/// </remarks>
/// <param name="server">The server of the peer port, or null for a client or a node without a cluster.</param>
/// <param name="setup">The validated options of the node.</param>
/// <param name="identity">The node's TLS identity, which is disposed together with this service.</param>
internal sealed class NodeHostedService(PeerServer? server, NodeSetup setup, PeerIdentity? identity)
    : IHostedLifecycleService, IAsyncDisposable, IDisposable
{
    /// <summary>The part of the host's shutdown timeout for the migration. The rest is for running requests.</summary>
    private const double MigrationShare = 5.0 / 6;

    private readonly OrderedLock _lock = new();
    private readonly CancellationTokenSource _migrationCancellation = new();

    /// <summary>Cancelled when the node begins to stop, which ends a start that is still in progress.</summary>
    private readonly CancellationTokenSource _stopping = new();

    /// <summary>
    /// True once the peer port is open. From then on other members may know this node, so it must leave the cluster at
    /// shutdown.
    /// </summary>
    private volatile bool _isMember;

    private Task? _startTask;
    private Task? _leaveTask;
    private bool _isDisposed;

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

    /// <summary>The host's <see cref="HostOptions.ShutdownTimeout"/>.</summary>
    public TimeSpan ShutdownTimeout { get; init; }

    /// <summary>Whether <see cref="LeaveAsync"/> is running.</summary>
    public bool IsLeaving => _leaveTask is { IsCompleted: false };

    private bool HasHostStarted => Lifetime?.ApplicationStarted.IsCancellationRequested is true;

    public Task StartingAsync(CancellationToken cancellationToken) => JoinAsync().WaitAsync(cancellationToken);

    /// <summary>Opens the peer port and joins the cluster. Later calls return the task of the first call.</summary>
    /// <exception cref="StartupException">The node cannot listen, or its settings do not fit the cluster.</exception>
    /// <exception cref="NameConflictException">Another member has the same name.</exception>
    public Task JoinAsync()
    {
        using (_lock.Enter())
        {
            ObjectDisposedException.ThrowIf(_isDisposed, typeof(PinyonNode));
            if (server is null && Node is null) return Task.CompletedTask;
            if (_startTask is not null) return _startTask;

            // Run the start on the thread pool and without the caller's ambient state, because the caller may be a
            // request, and the start creates background work that lives as long as the node.
            AppDomain.CurrentDomain.ProcessExit += OnProcessExit;
            TlsPlatform.DeleteKeysLast();
            using AsyncFlowControl suppressedFlow = ExecutionContext.SuppressFlow();
            return _startTask = Task.Run(() => JoinCoreAsync(_stopping.Token), CancellationToken.None);
        }
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        if (ShutdownTimeout > TimeSpan.Zero) _migrationCancellation.CancelAfter(ShutdownTimeout * MigrationShare);
        await using CancellationTokenRegistration registration = cancellationToken.Register(CancelMigration);
        await LeaveAsync();
    }

    /// <summary>Makes the leave stop waiting for its migration, which loses the remaining entries.</summary>
    public void CancelMigration() => _migrationCancellation.Cancel();

    /// <summary>
    /// Leaves the cluster gracefully. First migrates this node's entries to other members while it still serves
    /// requests, and then announces the leave. Later calls return the task of the first call.
    /// </summary>
    public Task LeaveAsync()
    {
        using var scope = CallerContext.Leave();
        using (_lock.Enter())
        {
            if (_startTask is null) return Task.CompletedTask;
            return _leaveTask ??= LeaveCoreAsync(_startTask);
        }
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public async Task StoppedAsync(CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        if (server is not null) await server.StopAsync(cancellationToken);
        if (Membership is DatabaseMembership database) await database.UnregisterAsync();
    }

    public async ValueTask DisposeAsync()
    {
        CallerContext.LeaveInAsyncMethod();
        using (_lock.Enter())
        {
            if (_isDisposed) return;
            _isDisposed = true;
        }

        // Leave the cluster here if the host never started or failed to start, because such a host is disposed without
        // being stopped. The node may already have imported entries, and leaving migrates them back.
        AppDomain.CurrentDomain.ProcessExit -= OnProcessExit;
        if (!HasHostStarted) await LeaveAsync();
        identity?.Dispose();
        if (server is not null) await server.DisposeAsync();
        if (Membership is DatabaseMembership database) await database.UnregisterAsync();
    }

    public void Dispose() => BlockingCall.Dispose(this);

    private void OnProcessExit(object? sender, EventArgs arguments)
    {
        // A stalled node could never finish its leave.
        if (!HasHostStarted && Node?.Api.Health.Threads.Watchdog.Problem is null) Dispose();
    }

    private async Task JoinCoreAsync(CancellationToken cancellationToken)
    {
        if (server is not null) await ListenAsync(server, cancellationToken);
        _isMember = true;
        try
        {
            if (Membership is not null) await Membership.JoinAsync(cancellationToken);
            if (Node is not null) await Node.JoinAsync(cancellationToken);
        }
        catch (NameConflictException)
        {
            // Mark this node as a non-member, so that shutdown does not announce that it leaves. Another node has the
            // same name, and the members would conclude that that node has left.
            _isMember = false;
            throw;
        }
        catch (InvalidOperationException exception) when (exception is not ObjectDisposedException)
        {
            throw new StartupException(exception.Message, exception);
        }
    }

    private async Task ListenAsync(PeerServer peerPort, CancellationToken cancellationToken)
    {
        try
        {
            await peerPort.StartAsync(cancellationToken);
        }
        catch (SocketException exception)
        {
            PinyonOptions options = setup.Options;
            string option = options switch
            {
                { PeerEndpoint: null, Members.Count: > 0 } =>
                    $"this node's entry in {options.Describe(nameof(options.Members))}",
                _ => options.Describe(nameof(options.PeerEndpoint)),
            };
            string problem = exception.SocketErrorCode is SocketError.AddressAlreadyInUse
                ? $"is already in use; stop the process that uses it, or give {option} another port"
                : $"cannot be opened ({exception.Message}); give {option} a local address and a permitted port";
            throw new StartupException($"The peer port {peerPort.EndPoint} {problem}.", exception);
        }
        catch (InvalidOperationException exception) when (exception is not ObjectDisposedException)
        {
            throw new StartupException(exception.Message, exception);
        }
    }

    private async Task LeaveCoreAsync(Task start)
    {
        await IoThread.LeaveAsync(); // Leave the caller's lock.
        await _stopping.CancelAsync();
        await start.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        if (!_isMember) return;

        if (Node is not null)
        {
            await Node.LeaveUntilStalledAsync(setup.Options.MigrationTimeout, _migrationCancellation.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (Membership is not null) await Membership.LeaveAsync();
    }
}
