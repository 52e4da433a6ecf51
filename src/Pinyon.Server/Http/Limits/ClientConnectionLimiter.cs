namespace Pinyon.Server.Http.Limits;

/// <summary>
/// Limits the number of client connections, and their memory. At a limit, it evicts the connection that has been idle
/// the longest.
/// Kestrel's own limit would reject the new connection instead. See docs/internals/decisions.md#kestrel-limits.
/// </summary>
/// <param name="maxConnections">The maximum number of connections.</param>
/// <param name="extraMemory">The budget for <see cref="Permit.Charge"/>, or null to ignore charges.</param>
internal sealed class ClientConnectionLimiter(int maxConnections, MemoryBudget? extraMemory = null)
{
    // A connection is either active (the server is processing its request) or idle (the server is waiting for the
    // client to send a complete request or to read the response). At the limit, a new connection evicts the one that
    // has been idle the longest. Ten thousand silent clients therefore only evict each other, while a client that sends
    // its request promptly is served. If no connection is idle, the new connection is rejected.
    //
    // A request changes only its own permit's idle number, and takes no lock. The queues are ordered by older numbers,
    // which are never too high, so an eviction corrects a queue's head until it finds one that is current.
    //
    // The memory plan has a fixed share for each connection. Whatever makes a connection hold more, such as a long URL,
    // is charged to one shared budget. When that budget is exceeded, idle connections with a charge are evicted.
    //
    // A connection is anonymous until it has sent a request with a valid token, or any request if the node has no
    // tokens. Anonymous connections that take more than half of a limit evict only each other.
    //
    // An evicted connection frees its memory only when the thread pool has closed it. While many are closing,
    // listeners wait, and an anonymous connection that needs more memory is closed instead of evicting another one.

    /// <summary>The number of evicted connections that may be closing without holding up new ones.</summary>
    private const int MaxClosing = 8;

    private readonly OrderedLock _lock = new(LockRank.Connection);
    private readonly IdleQueues _anonymous = new();
    private readonly IdleQueues _authenticated = new();
    private readonly MemoryBudget? _extraMemory = extraMemory;
    private TaskCompletionSource? _closed;
    private int _count;
    private int _closing;
    private long _anonymousBytes;
    private long _lastIdleNumber;
    private long _evicted;
    private long _rejected;

    /// <summary>The number of open client connections.</summary>
    public int Count => Volatile.Read(ref _count);

    /// <summary>The total number of connections that were closed to admit a new connection or to free memory.</summary>
    public long Evicted => Interlocked.Read(ref _evicted);

    /// <summary>
    /// The number of new connections that were rejected because the limit was reached and no connection was idle.
    /// </summary>
    public long Rejected => Interlocked.Read(ref _rejected);

    /// <summary>A task that is incomplete while many evicted connections have not closed yet.</summary>
    public Task EvictedClosed => Volatile.Read(ref _closed)?.Task ?? Task.CompletedTask;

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
        bool isAdmitted;
        var permit = new Permit(this, close);
        using (_lock.Enter())
        {
            if (_count == maxConnections)
            {
                victim = FindLongestIdleLocked();
                if (victim is not null) EvictLocked(victim);
            }

            isAdmitted = _count < maxConnections;
            if (isAdmitted) AdmitLocked(permit, isIdle);
            else _rejected++;
        }

        victim?.Close();
        if (!isAdmitted) OnRejected?.Invoke();
        return isAdmitted ? permit : null;
    }

    private void AdmitLocked(Permit permit, bool isIdle)
    {
        _count++;
        permit.IsHeld = true;
        if (isIdle) permit.RestartIdleTime();
        RequeueLocked(permit);
    }

    private static Permit? GetOlder(Permit? first, Permit? second) =>
        first is null || second?.QueuedNumber < first.QueuedNumber ? second : first;

    private Permit? FindLongestIdleLocked()
    {
        Permit? anonymous = FindLongestIdleLocked(_anonymous);
        if (anonymous is not null && _anonymous.Count > maxConnections / 2) return anonymous;
        return GetOlder(anonymous, FindLongestIdleLocked(_authenticated));
    }

    private Permit? FindLongestIdleLocked(IdleQueues queues) =>
        GetOlder(PeekLocked(queues.Charged), PeekLocked(queues.Uncharged));

    private Permit? PeekLocked(SortedSet<Permit> queue)
    {
        while (queue.Min is { } head && head.IdleNumber != head.QueuedNumber) RequeueLocked(head);
        return queue.Min;
    }

    // Puts a permit into the place for its current state, or into no queue if it is active or released.
    private void RequeueLocked(Permit permit)
    {
        permit.Queue?.Remove(permit);
        permit.Queue = null;

        // Either MarkIdle sees that the permit has no queue, or this method sees the new number.
        Interlocked.MemoryBarrier();
        permit.QueuedNumber = permit.IdleNumber;
        if (!permit.IsHeld || permit.QueuedNumber == Permit.Active) return;

        IdleQueues queues = permit.IsAuthenticated ? _authenticated : _anonymous;
        permit.Queue = permit.ChargedBytes > 0 ? queues.Charged : queues.Uncharged;
        permit.Queue.Add(permit);
    }

    private void Charge(Permit permit, long bytes)
    {
        if (_extraMemory is null) return;
        List<Permit> victims = [];
        using (_lock.Enter())
        {
            if (!permit.IsHeld) return;
            AddBytesLocked(permit, bytes);
            while (permit.IsHeld && _extraMemory.UsedBytes > _extraMemory.MaxBytes)
            {
                bool mayEvictOthers = permit.IsAuthenticated || _closing <= MaxClosing;
                Permit victim = (mayEvictOthers ? FindChargedLocked(_extraMemory.MaxBytes) : null) ?? permit;
                EvictLocked(victim);
                victims.Add(victim);
            }
        }

        foreach (Permit victim in victims) victim.Close();
    }

    private Permit? FindChargedLocked(long maxBytes) =>
        (_anonymousBytes > maxBytes / 2 ? null : PeekLocked(_authenticated.Charged)) ?? PeekLocked(_anonymous.Charged);

    private void AddBytesLocked(Permit permit, long bytes)
    {
        permit.ChargedBytes += bytes;
        if (!permit.IsAuthenticated) _anonymousBytes += bytes;
        if (bytes > 0) _extraMemory!.Reserve(bytes);
        if (bytes < 0) _extraMemory!.Release(-bytes);
        if (bytes != 0) RequeueLocked(permit);
    }

    private void EvictLocked(Permit permit)
    {
        _evicted++;
        ReleaseLocked(permit);
        permit.IsClosing = true;
        if (++_closing > MaxClosing) _closed ??= new(TaskCreationOptions.RunContinuationsAsynchronously);
    }

    private void OnClosedLocked(Permit permit)
    {
        permit.IsClosing = false;
        if (--_closing > MaxClosing) return;
        _closed?.SetResult();
        _closed = null;
    }

    private void ReleaseLocked(Permit permit)
    {
        AddBytesLocked(permit, -permit.ChargedBytes);
        permit.IsHeld = false;
        RequeueLocked(permit);
        _count--;
    }

    /// <summary>
    /// Represents one open client connection that counts towards the connection limit, and tracks whether the
    /// connection is active or idle.
    /// </summary>
    internal sealed class Permit : IDisposable
    {
        /// <summary>The <see cref="IdleNumber"/> of an active connection, which follows all others.</summary>
        internal const long Active = long.MaxValue;

        private readonly ClientConnectionLimiter _limiter;
        private long _idleNumber = Active;

        internal Permit(ClientConnectionLimiter limiter, Action close)
        {
            _limiter = limiter;
            Close = close;
        }

        internal Action Close { get; }

        /// <summary>The queue that has this permit, or null.</summary>
        internal SortedSet<Permit>? Queue { get; set; }

        /// <summary>The <see cref="IdleNumber"/> by which the permit is sorted in its queue.</summary>
        internal long QueuedNumber { get; set; }

        internal bool IsHeld { get; set; }

        /// <summary>Whether the connection has been evicted, but the permit has not been disposed yet.</summary>
        internal bool IsClosing { get; set; }

        internal bool IsAuthenticated { get; private set; }

        /// <summary>Orders idle connections: a connection that became idle earlier has a lower number.</summary>
        internal long IdleNumber => Volatile.Read(ref _idleNumber);

        /// <summary>The sum of all calls of <see cref="Charge"/>.</summary>
        internal long ChargedBytes { get; set; }

        /// <summary>The size of the body of the connection's current HTTP/1.1 request, once it has been read.</summary>
        internal long BodyBytes { get; set; }

        /// <summary>The bytes that have been written to the connection.</summary>
        internal long BytesSent { get; set; }

        /// <summary>
        /// Counts memory that the connection holds beyond its fixed share, until the connection closes. If the budget
        /// is exceeded, closes idle connections, or else this one.
        /// </summary>
        /// <param name="bytes">The additional memory, or a negative number to release a part of the charge.</param>
        public void Charge(long bytes)
        {
            if (bytes != 0) _limiter.Charge(this, bytes);
        }

        /// <summary>Records that the connection has sent a request with a valid token, or needs none.</summary>
        public void MarkAuthenticated()
        {
            if (IsAuthenticated) return;
            using (_limiter._lock.Enter())
            {
                if (!IsAuthenticated) _limiter._anonymousBytes -= ChargedBytes;
                IsAuthenticated = true;
                if (IdleNumber != Active) RestartIdleTime();
                _limiter.RequeueLocked(this);
            }
        }

        /// <summary>
        /// Marks the connection as active because a complete request has arrived. The connection cannot be evicted
        /// until <see cref="MarkIdle"/> is called.
        /// </summary>
        public void MarkActive() => Volatile.Write(ref _idleNumber, Active);

        /// <summary>
        /// Marks the connection as idle, so that it may be closed to admit a new connection at the connection limit.
        /// </summary>
        public void MarkIdle()
        {
            if (IdleNumber != Active) return;
            RestartIdleTime();
            if (Queue is not null) return;
            using (_limiter._lock.Enter()) _limiter.RequeueLocked(this);
        }

        /// <summary>Releases the permit when the connection has closed.</summary>
        public void Dispose()
        {
            using (_limiter._lock.Enter())
            {
                if (IsHeld) _limiter.ReleaseLocked(this);
                if (IsClosing) _limiter.OnClosedLocked(this);
            }
        }

        internal void RestartIdleTime() =>
            Interlocked.Exchange(ref _idleNumber, Interlocked.Increment(ref _limiter._lastIdleNumber));
    }

    /// <summary>The permits that were idle when they were last looked at, with and without a charge.</summary>
    private sealed class IdleQueues
    {
        private static readonly Comparer<Permit> Order =
            Comparer<Permit>.Create(static (left, right) => left.QueuedNumber.CompareTo(right.QueuedNumber));

        public SortedSet<Permit> Charged { get; } = new(Order);

        public SortedSet<Permit> Uncharged { get; } = new(Order);

        public int Count => Charged.Count + Uncharged.Count;
    }
}
