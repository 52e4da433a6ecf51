namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Limits the number of client connections. At the limit, a new connection evicts the connection that has been idle the
/// longest.
/// </summary>
internal sealed class ConnectionQueue(int capacity)
{
    // A connection is either active (the server is processing its request) or idle (the server is waiting for the
    // client to send a complete request or to read the response). Idle connections are queued, with the longest idle
    // first. At the limit, a new connection evicts the head of the queue. Ten thousand silent clients therefore only
    // evict each other, while a client that sends its request promptly is served. If no connection is idle, the new
    // connection is refused.

    private readonly Lock _lock = new();
    private readonly LinkedList<Ticket> _waiting = [];
    private int _count;
    private long _ended;
    private long _refused;

    /// <summary>The number of open client connections.</summary>
    public int Count => Volatile.Read(ref _count);

    /// <summary>The total number of idle connections that were closed to admit a new connection.</summary>
    public long Ended => Interlocked.Read(ref _ended);

    /// <summary>
    /// The total number of new connections that were refused because the limit was reached and no connection was idle.
    /// </summary>
    public long Refused => Interlocked.Read(ref _refused);

    /// <summary>
    /// Admits a new connection, which starts out idle. If the limit has been reached, first evicts the connection that
    /// has been idle the longest.
    /// </summary>
    /// <param name="end">
    /// Closes the new connection. It is called at most once, if the connection is later evicted.
    /// </param>
    /// <returns>The connection's permit, or null if the limit has been reached and no connection is idle.</returns>
    public Ticket? Enter(Action end)
    {
        Ticket? victim = null;
        var ticket = new Ticket(this, end);
        lock (_lock)
        {
            if (_count == capacity)
            {
                victim = _waiting.First?.Value;
                if (victim is null)
                {
                    _refused++;
                    return null;
                }

                _ended++;
                LeaveLocked(victim);
            }

            _count++;
            ticket.IsInside = true;
            _waiting.AddLast(ticket.Node);
        }

        victim?.End();
        return ticket;
    }

    private void LeaveLocked(Ticket ticket)
    {
        ticket.IsInside = false;
        ticket.Node.List?.Remove(ticket.Node);
        _count--;
    }

    /// <summary>
    /// The permit of one open connection, which also tracks whether the connection is active or idle.
    /// </summary>
    internal sealed class Ticket : IDisposable
    {
        private readonly ConnectionQueue _queue;

        internal Ticket(ConnectionQueue queue, Action end)
        {
            _queue = queue;
            End = end;
            Node = new LinkedListNode<Ticket>(this);
        }

        internal Action End { get; }

        internal LinkedListNode<Ticket> Node { get; }

        internal bool IsInside { get; set; }

        /// <summary>
        /// Marks the connection as active because a complete request has arrived. The connection cannot be evicted
        /// until <see cref="Wait"/> is called.
        /// </summary>
        public void Serve()
        {
            lock (_queue._lock)
            {
                Node.List?.Remove(Node);
            }
        }

        /// <summary>Marks the connection as idle, which makes it a candidate for eviction.</summary>
        public void Wait()
        {
            lock (_queue._lock)
            {
                if (IsInside && Node.List is null)
                {
                    _queue._waiting.AddLast(Node);
                }
            }
        }

        /// <summary>Releases the permit when the connection has closed.</summary>
        public void Dispose()
        {
            lock (_queue._lock)
            {
                if (IsInside)
                {
                    _queue.LeaveLocked(this);
                }
            }
        }
    }
}
