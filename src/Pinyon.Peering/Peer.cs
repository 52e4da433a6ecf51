using Pinyon.Membership.Gossip.Messages;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Identity;

namespace Pinyon.Peering;

/// <summary>
/// Sends requests to one member over a peer connection, which opens on the first request and reopens after a failure.
/// </summary>
/// <param name="member">The member to send requests to.</param>
/// <param name="options">The limits and timeouts of peer connections.</param>
/// <param name="startConnection">
/// Connects a new <see cref="OutboundConnection"/> to the member, and reads from its stream until the connection
/// closes.
/// </param>
/// <param name="observer">Notified when connections open and requests complete.</param>
/// <param name="onDisposed">Called when this object is disposed.</param>
internal sealed class Peer(
    Member member,
    PeerConnectionOptions options,
    Action<OutboundConnection> startConnection,
    IPeerObserver? observer,
    Action<Peer> onDisposed) : IPeer
{
    /// <summary>
    /// The time without a request after which a client replaces its connection. Only a frozen client sends nothing for
    /// so long. The member or a router may have dropped the connection, and a write on it would be left in doubt.
    /// </summary>
    private static readonly TimeSpan MaxClientIdleTime = TimeSpan.FromSeconds(30);

    private readonly bool _isClient = observer?.ClientHandler is not null;
    private readonly OrderedLock _connectLock = new();
    private OutboundConnection? _connection;
    private volatile PeerCredentials? _credentials;
    private long _usedAt;
    private bool _isDisposed;

    public int Version => UsableConnection?.Version ?? 0;

    public TimeSpan? TimeUntilUnresponsive => Volatile.Read(ref _connection)?.TimeUntilUnresponsive;

    public bool IsSilenceInconclusive =>
        Volatile.Read(ref _connection) is { AnswersOnNewConnection: true } or { IsReaderLate: true };

    private OutboundConnection Connection => UsableConnection ?? Connect();

    // A connection with earlier credentials only completes its running requests. ConnectionRevoker closes it.
    private OutboundConnection? UsableConnection =>
        _credentials == options.Identity?.Credentials && Volatile.Read(ref _connection) is { IsClosed: false } open
            ? open
            : null;

    public ValueTask<PeerReply> SendAsync(PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (_isClient) CloseIfIdleTooLong();
        return Connection.SendAsync(request, timeout, cancellationToken);
    }

    /// <summary>
    /// Returns whether this client sends to the member that <paramref name="receiver"/> identifies. The name, the
    /// address and the run ID must all match.
    /// </summary>
    public bool IsClientFor(GossipPeer receiver) =>
        member.Name == receiver.Name && member.Address == receiver.Address && member.RunId == receiver.RunId;

    public void TestNewConnection() => Volatile.Read(ref _connection)?.TestNewConnection();

    public async Task<bool> TryEchoAsync()
    {
        if (UsableConnection is not { Version: > 0, Multiplexer: { IsAwaitingReader: false } open }) return false;

        Task reply = await Task.WhenAny(open.WhenReadAsync());
        return reply.IsCompletedSuccessfully;
    }

    /// <inheritdoc cref="OutboundConnection.SendGossip"/>
    public void SendGossip(ReadOnlyMemory<byte> gossip) => Connection.SendGossip(gossip);

    public void Dispose()
    {
        using (_connectLock.Enter()) _isDisposed = true;
        if (Volatile.Read(ref _connection) is { } connection) Close(connection);
        onDisposed(this);
    }

    private static void Close(OutboundConnection connection) =>
        connection.Close(PeerFailure.Unreachable, "this node has closed the connection");

    private void CloseIfIdleTooLong()
    {
        OutboundConnection? connection = Volatile.Read(ref _connection);
        long now = options.Time.GetTimestamp();
        bool isStale = options.Time.GetElapsedTime(Volatile.Read(ref _usedAt), now) > MaxClientIdleTime;
        if (isStale && connection is not null) Close(connection);
        Volatile.Write(ref _usedAt, now);
    }

    private OutboundConnection Connect()
    {
        OutboundConnection connection;
        bool isDisposed;
        using (_connectLock.Enter())
        {
            if (UsableConnection is { } open) return open;
            connection = new OutboundConnection(member, options, observer) { StartConnection = startConnection };
            _connection = connection;
            _credentials = options.Identity?.Credentials;
            isDisposed = _isDisposed;
        }

        if (isDisposed) Close(connection);
        else startConnection(connection);
        return connection;
    }
}
