using Pinyon.Membership.Gossip.Messages;
using Pinyon.Messages;
using Pinyon.Peering.Bulk;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Identity;
using Pinyon.Timing;

namespace Pinyon.Peering;

/// <summary>
/// Sends requests to one member: small requests over the peer connection, and large ones over the HTTP/2 bulk
/// connection. Only the request's size determines the route.
/// </summary>
/// <remarks>
/// The peer connection opens on the first request and reopens after a failure. If a reply is too large for the peer
/// connection, the member defers it and this class fetches it over the bulk connection.
/// </remarks>
internal sealed class Peer : IPeer
{
    /// <summary>
    /// The maximum size in bytes of a request on the peer connection. Larger requests would delay the requests queued
    /// behind them.
    /// </summary>
    private const int MaxSmallRequestBytes = 64 << 10;

    /// <summary>The minimum encoded size of an item in bytes, excluding its fields of variable length.</summary>
    private const int ItemOverheadBytes = 16;

    /// <summary>How often the member is asked about its thread pool while a large transfer waits for it.</summary>
    private static readonly TimeSpan PoolCheckInterval = TimeSpan.FromMilliseconds(150);

    private readonly Member _member;
    private readonly PeerConnectionOptions _options;
    private readonly Action<ClientConnection> _startConnection;
    private readonly BulkClient _bulk;
    private readonly IPeerObserver? _observer;
    private readonly Action<Peer> _onDisposed;
    private readonly int _maxSmallRequestBytes;
    private readonly Lock _connectLock = new();
    private ClientConnection? _connection;
    private volatile PeerCredentials? _credentials;
    private bool _isDisposed;

    /// <summary>Creates a client for one member without connecting to it.</summary>
    /// <param name="member">The member to send requests to.</param>
    /// <param name="options">The limits and timeouts of peer connections.</param>
    /// <param name="startConnection">
    /// Connects a new <see cref="ClientConnection"/> to the member, and reads from its socket until the connection
    /// closes.
    /// </param>
    /// <param name="bulk">The client for large messages. Disposed together with this object.</param>
    /// <param name="observer">Notified when connections open and requests complete.</param>
    /// <param name="onDisposed">Called when this object is disposed.</param>
    public Peer(
        Member member,
        PeerConnectionOptions options,
        Action<ClientConnection> startConnection,
        BulkClient bulk,
        IPeerObserver? observer,
        Action<Peer> onDisposed)
    {
        _member = member;
        _options = options;
        _startConnection = startConnection;
        _bulk = bulk;
        _observer = observer;
        _onDisposed = onDisposed;
        _maxSmallRequestBytes = Math.Min(MaxSmallRequestBytes, options.MaxMessageBytes);
    }

    public TimeSpan? TimeUntilUnresponsive => Volatile.Read(ref _connection)?.TimeUntilUnresponsive;

    private ClientConnection Connection => UsableConnection ?? Connect();

    // A connection with earlier credentials only completes its running requests. ConnectionRevoker closes it.
    private ClientConnection? UsableConnection =>
        _credentials == _options.Identity?.Credentials && Volatile.Read(ref _connection) is { IsClosed: false } open
            ? open
            : null;

    public ValueTask<PeerReply> SendAsync(PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken) =>
        IsSmall(request.Items, _maxSmallRequestBytes)
            ? Connection.SendAsync(request, timeout, cancellationToken)
            : SendLargeAsync(request, timeout, cancellationToken);

    /// <summary>
    /// Returns whether this client sends to the member that <paramref name="receiver"/> identifies. The name, the
    /// address and the run ID must all match.
    /// </summary>
    public bool IsClientFor(GossipPeer receiver) =>
        _member.Name == receiver.Name && _member.Address == receiver.Address && _member.RunId == receiver.RunId;

    /// <inheritdoc cref="ClientConnection.SendGossip"/>
    public void SendGossip(ReadOnlyMemory<byte> gossip) => Connection.SendGossip(gossip);

    public void Dispose()
    {
        lock (_connectLock)
        {
            _isDisposed = true;
            if (_connection is not null) Close(_connection);
        }

        _bulk.Dispose();
        _onDisposed(this);
    }

    private static void Close(ClientConnection connection) =>
        connection.Close(PeerFailure.Unreachable, "this node has closed the connection");

    private ClientConnection Connect()
    {
        lock (_connectLock)
        {
            if (UsableConnection is { } open) return open;
            _connection = new ClientConnection(_member, _options, _observer, FetchAsync);
            _credentials = _options.Identity?.Credentials;
            if (_isDisposed) Close(_connection);
            else _startConnection(_connection);
            return _connection;
        }
    }

    private static bool IsSmall(PeerItem[] items, int maxBytes)
    {
        long bytes = 0;
        for (int i = 0; i < items.Length && bytes <= maxBytes; i++)
        {
            PeerItem item = items[i];
            if (item.Stream is not null) return false; // Only large values are streamed.
            bytes += item.KeyBytes + item.Value.Length + (item.ContentType?.Length ?? 0);
            if (i > 0) bytes += ItemOverheadBytes;
            if (item.Tags.IsDefaultOrEmpty) continue;
            foreach (ReadOnlyMemory<byte> tag in item.Tags) bytes += tag.Length;
        }

        return bytes <= maxBytes;
    }

    // Sends a request over the bulk connection. Group definitions travel only on the peer connection, so the member may
    // not know the group yet. A ping then delivers the definitions, and the request is repeated. A streamed value can
    // be read only once, so its sender has to repeat the request.
    private async ValueTask<PeerReply> SendLargeAsync(
        PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        Deadline deadline = CreateDeadline(timeout);
        PeerReply reply = await SendBulkAsync(request, timeout, cancellationToken);
        bool isGroupUnknown = Array.Exists(reply.Results, static result => result.Status is PeerStatus.NoSuchGroup);
        if (!isGroupUnknown || _observer?.Groups is null) return reply;

        await Connection.SendAsync(PeerRequest.CreatePing(request.Header.Clock), deadline.Remaining, cancellationToken);
        if (request.Items is [{ Stream: not null }]) return reply;
        return await SendBulkAsync(request, deadline.Remaining, cancellationToken);
    }

    private async ValueTask<PeerReply> SendBulkAsync(
        PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            // Check the member's thread pool before sending. A write that has been sent can fail over only after its
            // deadline, because the member could still execute it when its pool runs again.
            Deadline deadline = CreateDeadline(timeout);
            await WaitForThreadPoolAsync(deadline, cancellationToken);
            PeerReply reply = await CallWhileResponsiveAsync(request, deadline.Remaining, cancellationToken);
            ThrowIfWrongResultCount(request, reply);
            _observer?.OnReply(reply);
            return reply;
        }
        catch (PeerException exception)
        {
            _observer?.OnFailure(exception);
            throw;
        }
    }

    /// <summary>
    /// Makes a bulk call, and cancels it if the member's thread pool blocks or the member freezes during the call.
    /// </summary>
    private async ValueTask<PeerReply> CallWhileResponsiveAsync(
        PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var sending = new TaskCompletionSource();
        Task<PeerReply> call = _bulk.CallAsync(request, timeout, sending.SetResult, cancellation.Token).AsTask();
        await Task.WhenAny(call, sending.Task);
        if (await FindStallAsync(call) is not { } stall) return await call;

        // Wait for the cancelled call, because it reads the caller's value until it ends, and may still succeed.
        cancellation.Cancel();
        try
        {
            return await call;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new PeerException(stall.Failure, stall.Message, stall.InnerException);
        }
    }

    /// <summary>Checks the member's thread pool repeatedly while <paramref name="call"/> is running.</summary>
    /// <returns>The failure that shows the member to be unresponsive, or null if the call completed first.</returns>
    private async ValueTask<PeerException?> FindStallAsync(Task call)
    {
        Task<PeerException?>? check = null;
        while (!await call.CompletesWithinAsync(PoolCheckInterval, _options.Time, CancellationToken.None))
        {
            if (check is { IsCompleted: true } && await check is { IsUnresponsive: true } failure) return failure;
            check = Connection.CheckThreadPoolAsync();
        }

        return null;
    }

    /// <inheritdoc cref="ClientConnection.DeferredReplyFetcher"/>
    private async ValueTask<PeerReply> FetchAsync(
        ulong replyId, PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            Task<PeerReply> fetch = _bulk.FetchAsync(replyId, timeout, cancellationToken).AsTask();
            PeerReply reply = await WatchThreadPoolAsync(fetch, CreateDeadline(timeout), cancellationToken);
            ThrowIfWrongResultCount(request, reply);
            return reply;
        }
        catch (PeerException exception)
        {
            throw new PeerException(exception.Failure, exception.Message, exception) { IsReplyFailure = true };
        }
    }

    private Deadline CreateDeadline(TimeSpan timeout) =>
        Deadline.After(timeout == Timeout.InfiniteTimeSpan ? TimeSpan.FromDays(1) : timeout, _options.Time);

    /// <summary>Waits until the member confirms that its thread pool runs.</summary>
    /// <exception cref="PeerException">The pool is blocked, or the member did not respond.</exception>
    private async ValueTask WaitForThreadPoolAsync(Deadline deadline, CancellationToken cancellationToken)
    {
        ClientConnection connection = Connection;
        Task<PeerException?> check = connection.CheckThreadPoolAsync();
        while (!await check.CompletesWithinAsync(GetNextWait(deadline), _options.Time, cancellationToken))
        {
            if (deadline.Remaining == TimeSpan.Zero)
            {
                throw PeerExceptionFactory.Create(
                    PeerFailure.TimedOut, _member, PeerExceptionFactory.StalledTransferReason, wasNeverSent: true);
            }

            _ = connection.CheckThreadPoolAsync();
        }

        await Task.Yield(); // Leave the connection's reading thread, which completed the check.
        if (await check is { } failure)
        {
            throw new PeerException(failure.Failure, failure.Message, failure.InnerException) { WasNeverSent = true };
        }
    }

    /// <summary>
    /// Waits for a deferred reply, and checks the member's thread pool only if the reply is late. A fetch has no
    /// effect, so it can be abandoned at any time.
    /// </summary>
    private async ValueTask<PeerReply> WatchThreadPoolAsync(
        Task<PeerReply> fetch, Deadline deadline, CancellationToken cancellationToken)
    {
        try
        {
            while (deadline.Remaining > PoolCheckInterval
                && !await fetch.CompletesWithinAsync(PoolCheckInterval, _options.Time, cancellationToken))
            {
                await WaitForThreadPoolAsync(deadline, cancellationToken);
            }
        }
        catch
        {
            _ = DiscardAsync(fetch);
            throw;
        }

        return await fetch;
    }

    private static TimeSpan GetNextWait(Deadline deadline) =>
        TimeSpan.FromTicks(Math.Min(deadline.Remaining.Ticks, PoolCheckInterval.Ticks));

    private static async Task DiscardAsync(Task<PeerReply> fetch)
    {
        try
        {
            (await fetch).Dispose();
        }
        catch (Exception error) when (error is PeerException or OperationCanceledException)
        {
            // Ignore the failure, because the caller has already received another error.
        }
    }

    private void ThrowIfWrongResultCount(PeerRequest request, PeerReply reply)
    {
        if (reply.Results.Length != request.Items.Length)
        {
            reply.Dispose();
            throw PeerExceptionFactory.WrongResultCount(_member, reply.Results.Length, request.Items.Length);
        }
    }
}
