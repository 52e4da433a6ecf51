using Pinyon.Membership.Gossip.Messages;
using Pinyon.Peering.Bulk;
using Pinyon.Peering.Lanes;
using Pinyon.Peers;

namespace Pinyon.Peering;

/// <summary>A member: short requests reach it by lane, long ones in bulk. The request's size alone decides.</summary>
/// <remarks>
/// The lane connects with the first request, and again after a failure. A reply that is too long for it waits at the
/// member, and is fetched in bulk.
/// </remarks>
internal sealed class Peer : IPeer
{
    /// <summary>Requests with more bytes would delay those behind them.</summary>
    private const int MaxBytes = 64 << 10;

    /// <summary>What an item has besides its key, its value and its tags, at least.</summary>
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

    /// <param name="member">The member.</param>
    /// <param name="options">Limits of lanes.</param>
    /// <param name="carry">Connects a lane to the member and carries it until it ends.</param>
    /// <param name="bulk">For what is long; closed with the peer.</param>
    /// <param name="observer">Learns how requests end.</param>
    /// <param name="closed">Called when the peer is disposed.</param>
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

    /// <summary>Whether this is the way to the node to which gossip goes.</summary>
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
            if (item.Stream is not null) return false;   // it is long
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
