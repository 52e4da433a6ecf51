using Pinyon.Membership.Gossip.Messages;
using Pinyon.Peering.Bulk;
using Pinyon.Peering.Lanes;
using Pinyon.Peers;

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
    private const int MaxBytes = 64 << 10;

    /// <summary>The minimum encoded size of an item in bytes, excluding its key, value and tags.</summary>
    private const int ItemBytes = 16;

    private readonly Member _member;
    private readonly LaneOptions _options;
    private readonly Action<LaneClient> _carry;
    private readonly BulkClient _bulk;
    private readonly IPeerObserver? _observer;
    private readonly Action<Peer> _closed;
    private readonly int _maxBytes;
    private readonly Lock _connecting = new();
    private LaneClient? _lane;
    private bool _isDisposed;

    /// <summary>Creates a client for one member without connecting to it.</summary>
    /// <param name="member">The member to send requests to.</param>
    /// <param name="options">The limits and timeouts of peer connections.</param>
    /// <param name="carry">
    /// Connects a new <see cref="LaneClient"/> to the member, and reads from its socket until the connection closes.
    /// </param>
    /// <param name="bulk">The client for large messages. Disposed together with this object.</param>
    /// <param name="observer">Notified when connections open and requests complete.</param>
    /// <param name="closed">Called when this object is disposed.</param>
    public Peer(
        Member member,
        LaneOptions options,
        Action<LaneClient> carry,
        BulkClient bulk,
        IPeerObserver? observer,
        Action<Peer> closed)
    {
        _member = member;
        _options = options;
        _carry = carry;
        _bulk = bulk;
        _observer = observer;
        _closed = closed;
        _maxBytes = Math.Min(MaxBytes, options.MaxMessageBytes);
    }

    private LaneClient Lane => Volatile.Read(ref _lane) is { IsOver: false } open ? open : Connect();

    public ValueTask<PeerReply> AskAsync(PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken) =>
        IsShort(request.Items, _maxBytes)
            ? Lane.AskAsync(request, timeout, cancellationToken)
            : AskInBulkAsync(request, timeout, cancellationToken);

    /// <summary>
    /// Returns whether this client's member is the gossip recipient <paramref name="receiver"/>, comparing name,
    /// address and run ID.
    /// </summary>
    public bool Serves(GossipPeer receiver) =>
        _member.Name == receiver.Name && _member.Address == receiver.Address && _member.Instance == receiver.Instance;

    /// <inheritdoc cref="LaneClient.Tell"/>
    public void Tell(ReadOnlyMemory<byte> gossip) => Lane.Tell(gossip);

    public void Dispose()
    {
        lock (_connecting)
        {
            _isDisposed = true;
            if (_lane is not null) Close(_lane);
        }

        _bulk.Dispose();
        _closed(this);
    }

    private static void Close(LaneClient lane) =>
        lane.End(PeerFailure.Unreachable, "this node has closed the connection");

    private LaneClient Connect()
    {
        lock (_connecting)
        {
            if (_lane is { IsOver: false } open) return open;
            _lane = new LaneClient(_member, _options, _observer, FetchAsync);
            if (_isDisposed) Close(_lane);
            else _carry(_lane);
            return _lane;
        }
    }

    private static bool IsShort(PeerItem[] items, int maxBytes)
    {
        long bytes = 0;
        for (int i = 0; i < items.Length && bytes <= maxBytes; i++)
        {
            PeerItem item = items[i];
            if (item.Stream is not null) return false; // Only large values are streamed.
            bytes += item.Key.Bytes.Length + item.Value.Length;
            if (i > 0) bytes += ItemBytes;
            if (item.Tags.IsDefaultOrEmpty) continue;
            foreach (ReadOnlyMemory<byte> tag in item.Tags) bytes += tag.Length;
        }

        return bytes <= maxBytes;
    }

    private async ValueTask<PeerReply> AskInBulkAsync(
        PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            PeerReply reply = await _bulk.AskAsync(request, timeout, cancellationToken);
            ThrowIfMiscounted(request, reply);
            _observer?.Replied(reply);
            return reply;
        }
        catch (PeerException fault)
        {
            _observer?.Failed(fault);
            throw;
        }
    }

    /// <inheritdoc cref="LaneClient.ParkedFetch"/>
    private async ValueTask<PeerReply> FetchAsync(
        ulong ticket, PeerRequest request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        try
        {
            PeerReply reply = await _bulk.FetchAsync(ticket, timeout, cancellationToken);
            ThrowIfMiscounted(request, reply);
            return reply;
        }
        catch (PeerException fault)
        {
            throw new PeerException(fault.Failure, fault.Message, fault) { WasOfReply = true };
        }
    }

    private void ThrowIfMiscounted(PeerRequest request, PeerReply reply)
    {
        if (reply.Results.Length != request.Items.Length)
        {
            reply.Dispose();
            throw PeerFailureText.WrongCount(_member, reply.Results.Length, request.Items.Length);
        }
    }
}
