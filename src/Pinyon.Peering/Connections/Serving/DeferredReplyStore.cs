using System.Security.Cryptography;
using Pinyon.Messages;

namespace Pinyon.Peering.Connections.Serving;

/// <summary>
/// Stores replies that are too large for a peer connection for up to 5 seconds, until the requesting member fetches
/// them by ID over the bulk connection.
/// </summary>
/// <remarks>
/// The store needs no byte limit of its own: each reply larger than 64 KB keeps its bytes reserved in the message
/// budget while it is stored.
/// </remarks>
internal sealed class DeferredReplyStore(TimeProvider time) : IDisposable
{
    // All connections share the store's capacity fairly. When the store is full, it evicts the oldest reply of the
    // connection with the most stored replies. If the new reply's own connection has about as many, the new reply is
    // dropped instead. A member that never fetches its replies therefore loses only its own replies.

    /// <summary>The maximum number of stored replies across all connections.</summary>
    public const int MaxCount = 1_024;

    /// <summary>How long a reply is stored before it is discarded.</summary>
    public static readonly TimeSpan FetchTimeout = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly Dictionary<ulong, StoredReply> _replies = [];
    private readonly Dictionary<object, LinkedList<ulong>> _idsByConnection = [];
    private readonly Queue<(ulong Id, long Since)> _expiryQueue = [];
    private ITimer? _timer;
    private bool _isDisposed;

    // Reply IDs start at a random value, so that an ID issued before a restart cannot fetch an unrelated reply.
    private ulong _lastId = BitConverter.ToUInt64(RandomNumberGenerator.GetBytes(sizeof(ulong)));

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
    /// <param name="connectionKey">An object that identifies the connection on which the request arrived.</param>
    /// <returns>
    /// The reply's ID, or zero if the store is full or disposed. In that case the reply has been disposed.
    /// </returns>
    public ulong Add(PeerReply reply, object connectionKey)
    {
        lock (_lock)
        {
            if (!_isDisposed && (_replies.Count < MaxCount || TryEvictLocked(connectionKey)))
            {
                _lastId += _lastId == ulong.MaxValue ? 2UL : 1UL;
                if (!_idsByConnection.TryGetValue(connectionKey, out LinkedList<ulong>? own))
                {
                    _idsByConnection[connectionKey] = own = [];
                }

                _replies.Add(_lastId, new StoredReply(reply, connectionKey, own.AddLast(_lastId)));
                _expiryQueue.Enqueue((_lastId, time.GetTimestamp()));
                if (_expiryQueue.Count == 1) ScheduleSweepLocked(FetchTimeout);
                return _lastId;
            }
        }

        reply.Dispose();
        return 0;
    }

    /// <summary>
    /// Removes and returns the reply with the given ID. Returns null if the ID is unknown or the reply has expired.
    /// </summary>
    public PeerReply? Remove(ulong replyId)
    {
        lock (_lock) return RemoveLocked(replyId);
    }

    /// <summary>Disposes all stored replies and rejects further ones.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            _timer?.Dispose();
            foreach (StoredReply stored in _replies.Values) stored.Reply.Dispose();
            _replies.Clear();
            _idsByConnection.Clear();
            _expiryQueue.Clear();
        }
    }

    /// <summary>Makes space by evicting the oldest reply of the connection that has the most stored replies.</summary>
    /// <returns>
    /// True if a reply was evicted. False if the connection identified by <paramref name="connectionKey"/> itself has
    /// the most replies, or only one fewer.
    /// </returns>
    private bool TryEvictLocked(object connectionKey)
    {
        int own = _idsByConnection.TryGetValue(connectionKey, out LinkedList<ulong>? replyIds) ? replyIds.Count : 0;
        LinkedList<ulong> largest = _idsByConnection.Values.MaxBy(static other => other.Count)!;
        if (largest.Count <= own + 1) return false;
        RemoveLocked(largest.First!.Value)?.Dispose();
        return true;
    }

    private PeerReply? RemoveLocked(ulong replyId)
    {
        if (!_replies.Remove(replyId, out StoredReply? stored)) return null;
        LinkedList<ulong> own = stored.Node.List!;
        own.Remove(stored.Node);
        if (own.Count == 0) _idsByConnection.Remove(stored.ConnectionKey);
        return stored.Reply;
    }

    private void ScheduleSweepLocked(TimeSpan delay)
    {
        _timer ??= time.CreateTimer(
            static state => ((DeferredReplyStore)state!).Sweep(),
            this,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan);
        _timer.Change(delay, Timeout.InfiniteTimeSpan);
    }

    private void Sweep()
    {
        lock (_lock)
        {
            while (!_isDisposed && _expiryQueue.TryPeek(out (ulong Id, long Since) first))
            {
                TimeSpan remaining = FetchTimeout - time.GetElapsedTime(first.Since);
                if (remaining > TimeSpan.Zero)
                {
                    // Sweep again when the oldest reply expires. Add a millisecond, because the timer may round the
                    // delay down and fire too early.
                    ScheduleSweepLocked(remaining + TimeSpan.FromMilliseconds(1));
                    return;
                }

                _expiryQueue.Dequeue();
                RemoveLocked(first.Id)?.Dispose();
            }
        }
    }

    /// <summary>A reply that is waiting to be fetched.</summary>
    /// <param name="Reply">The reply.</param>
    /// <param name="ConnectionKey">The object that identifies the connection on which the request arrived.</param>
    /// <param name="Node">The reply's node in that connection's list of reply IDs.</param>
    private sealed record StoredReply(PeerReply Reply, object ConnectionKey, LinkedListNode<ulong> Node);
}
