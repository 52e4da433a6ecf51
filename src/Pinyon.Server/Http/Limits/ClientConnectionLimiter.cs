namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Limits the number of client connections. At the limit, a new connection evicts the connection that has been idle the
/// longest.
/// Kestrel's own limit would reject the new connection instead. See docs/internals/decisions/15-kestrel-limits.md.
/// </summary>
internal sealed class ClientConnectionLimiter(int maxConnections)
{
    // A connection is either active (the server is processing its request) or idle (the server is waiting for the
    // client to send a complete request or to read the response). Idle connections are queued, with the longest idle
    // first. At the limit, a new connection evicts the head of the queue. Ten thousand silent clients therefore only
    // evict each other, while a client that sends its request promptly is served. If no connection is idle, the new
    // connection is rejected.

    private readonly Lock _lock = new();
    private readonly LinkedList<Permit> _idle = [];
    private int _count;
    private long _evicted;
    private long _rejected;

    /// <summary>The number of open client connections.</summary>
    public int Count => Volatile.Read(ref _count);

    /// <summary>The total number of idle connections that were closed to admit a new connection.</summary>
    public long Evicted => Interlocked.Read(ref _evicted);

    /// <summary>
    /// The number of new connections that were rejected because the limit was reached and no connection was idle.
    /// </summary>
    public long Rejected => Interlocked.Read(ref _rejected);

    /// <summary>Called for each rejected connection. It must not block.</summary>
    public Action? OnRejected { get; set; }

    /// <summary>
    /// Admits a new connection, which starts out idle. If the limit has been reached, first evicts the connection that
    /// has been idle the longest.
    /// </summary>
    /// <param name="close">
    /// Closes the new connection. It is called at most once, if the connection is later evicted.
    /// </param>
    /// <returns>The connection's permit, or null if the limit has been reached and no connection is idle.</returns>
    public Permit? TryAcquire(Action close) => TryAcquire(close, isIdle: true);

    /// <summary>Admits a new connection like <see cref="TryAcquire(Action)"/>, but never evicts it.</summary>
    public Permit? TryAcquireActive() => TryAcquire(static () => { }, isIdle: false);

    private Permit? TryAcquire(Action close, bool isIdle)
    {
        Permit? victim = null;
        var permit = new Permit(this, close);
        lock (_lock)
        {
            if (_count == maxConnections)
            {
                victim = _idle.First?.Value;
                if (victim is null)
                {
                    _rejected++;
                    OnRejected?.Invoke();
                    return null;
                }

                _evicted++;
                ReleaseLocked(victim);
            }

            _count++;
            permit.IsHeld = true;
            if (isIdle) _idle.AddLast(permit.Node);
        }

        victim?.Close();
        return permit;
    }

    private void ReleaseLocked(Permit permit)
    {
        permit.IsHeld = false;
        permit.Node.List?.Remove(permit.Node);
        _count--;
    }

    /// <summary>
    /// Represents one open client connection that counts towards the connection limit, and tracks whether the
    /// connection is active or idle.
    /// </summary>
    internal sealed class Permit : IDisposable
    {
        private readonly ClientConnectionLimiter _limiter;

        internal Permit(ClientConnectionLimiter limiter, Action close)
        {
            _limiter = limiter;
            Close = close;
            Node = new LinkedListNode<Permit>(this);
        }

        internal Action Close { get; }

        internal LinkedListNode<Permit> Node { get; }

        internal bool IsHeld { get; set; }

        /// <summary>The size of the body of the connection's current HTTP/1.1 request, once it has been read.</summary>
        internal long BodyBytes { get; set; }

        /// <summary>The bytes that have been written to the connection.</summary>
        internal long BytesSent { get; set; }

        /// <summary>
        /// Marks the connection as active because a complete request has arrived. The connection cannot be evicted
        /// until <see cref="MarkIdle"/> is called.
        /// </summary>
        public void MarkActive()
        {
            lock (_limiter._lock)
            {
                Node.List?.Remove(Node);
            }
        }

        /// <summary>
        /// Marks the connection as idle, so that it may be closed to admit a new connection at the connection limit.
        /// </summary>
        public void MarkIdle()
        {
            lock (_limiter._lock)
            {
                if (IsHeld && Node.List is null)
                {
                    _limiter._idle.AddLast(Node);
                }
            }
        }

        /// <summary>Releases the permit when the connection has closed.</summary>
        public void Dispose()
        {
            lock (_limiter._lock)
            {
                if (IsHeld)
                {
                    _limiter.ReleaseLocked(this);
                }
            }
        }
    }
}
