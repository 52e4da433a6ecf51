using System.Security.Cryptography;
using Pinyon.Peers;

namespace Pinyon.Peering.Lanes.Serving;

/// <summary>
/// Stores replies that are too large for a peer connection for up to 5 seconds, until the requesting member fetches
/// them by ID over the bulk connection.
/// </summary>
/// <remarks>
/// A stored reply retains its reservation in the message budget, so the budget bounds the memory of replies larger than
/// 64 KB.
/// </remarks>
internal sealed class ParkedReplies(TimeProvider time) : IDisposable
{
    // All connections share the capacity fairly. When the store is full, a new reply evicts the oldest reply of the
    // connection that has the most, provided that the new reply's connection has fewer. A member that never fetches its
    // replies therefore loses only its own.

    /// <summary>The maximum number of stored replies across all connections.</summary>
    public const int MaxCount = 1_024;

    /// <summary>How long a reply is stored before it is discarded.</summary>
    public static readonly TimeSpan Life = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly Dictionary<ulong, Parked> _replies = [];
    private readonly Dictionary<object, LinkedList<ulong>> _lanes = [];
    private readonly Queue<(ulong Id, long Since)> _order = [];
    private ITimer? _timer;
    private bool _isOver;

    // Reply IDs start at a random value, so that an ID issued before a restart cannot fetch an unrelated reply.
    private ulong _last = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));

    /// <summary>The number of replies that are waiting to be fetched.</summary>
    public int Count
    {
        get
        {
            lock (_lock) return _replies.Count;
        }
    }

    /// <summary>Stores a reply until it is fetched or expires. An expired reply is disposed.</summary>
    /// <param name="reply">The reply to store.</param>
    /// <param name="lane">An object that identifies the connection on which the request arrived.</param>
    /// <returns>
    /// The reply's ID, or zero if the store is full or disposed. In that case the reply has been disposed.
    /// </returns>
    public ulong Park(PeerReply reply, object lane)
    {
        lock (_lock)
        {
            if (!_isOver && (_replies.Count < MaxCount || MakeRoomLocked(lane)))
            {
                _last += _last == ulong.MaxValue ? 2UL : 1UL;
                if (!_lanes.TryGetValue(lane, out LinkedList<ulong>? own)) _lanes[lane] = own = [];
                _replies.Add(_last, new Parked(reply, lane, own.AddLast(_last)));
                _order.Enqueue((_last, time.GetTimestamp()));
                if (_order.Count == 1) SweepLaterLocked(Life);
                return _last;
            }
        }

        reply.Dispose();
        return 0;
    }

    /// <summary>
    /// Removes and returns the reply with the given ID. Returns null if the ID is unknown or the reply has expired.
    /// </summary>
    public PeerReply? Take(ulong ticket)
    {
        lock (_lock) return RemoveLocked(ticket);
    }

    /// <summary>Disposes all stored replies and rejects further ones.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            _isOver = true;
            _timer?.Dispose();
            foreach (Parked parked in _replies.Values) parked.Reply.Dispose();
            _replies.Clear();
            _lanes.Clear();
            _order.Clear();
        }
    }

    /// <summary>Makes space by evicting the oldest reply of the connection that has the most stored replies.</summary>
    /// <returns>
    /// False if no connection has at least two more replies than <paramref name="lane"/>, in which case nothing is
    /// evicted.
    /// </returns>
    private bool MakeRoomLocked(object lane)
    {
        int own = _lanes.TryGetValue(lane, out LinkedList<ulong>? tickets) ? tickets.Count : 0;
        LinkedList<ulong> most = _lanes.Values.MaxBy(static other => other.Count)!;
        if (most.Count <= own + 1) return false;
        RemoveLocked(most.First!.Value)?.Dispose();
        return true;
    }

    private PeerReply? RemoveLocked(ulong ticket)
    {
        if (!_replies.Remove(ticket, out Parked? parked)) return null;
        LinkedList<ulong> own = parked.Place.List!;
        own.Remove(parked.Place);
        if (own.Count == 0) _lanes.Remove(parked.Lane);
        return parked.Reply;
    }

    private void SweepLaterLocked(TimeSpan after)
    {
        _timer ??= time.CreateTimer(
            static state => ((ParkedReplies)state!).Sweep(),
            this,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan);
        _timer.Change(after, Timeout.InfiniteTimeSpan);
    }

    private void Sweep()
    {
        lock (_lock)
        {
            while (!_isOver && _order.TryPeek(out (ulong Id, long Since) first))
            {
                TimeSpan left = Life - time.GetElapsedTime(first.Since);
                if (left > TimeSpan.Zero)
                {
                    // Add a millisecond, because timers may round down.
                    SweepLaterLocked(left + TimeSpan.FromMilliseconds(1));
                    return;
                }

                _order.Dequeue();
                RemoveLocked(first.Id)?.Dispose();
            }
        }
    }

    /// <summary>A reply that is waiting to be fetched.</summary>
    /// <param name="Reply">The reply.</param>
    /// <param name="Lane">The object that identifies the connection on which the request arrived.</param>
    /// <param name="Place">The reply's node in that connection's list of reply IDs.</param>
    private sealed record Parked(PeerReply Reply, object Lane, LinkedListNode<ulong> Place);
}
