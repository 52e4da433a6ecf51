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
    // its request promptly is served. If no connection is idle, the new connection is rejected. An eviction searches
    // all connections, so that a request changes only its own permit, and takes no lock.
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
    private readonly HashSet<Permit> _permits = [];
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
        _permits.Add(permit);
        if (isIdle) permit.MarkIdle();
    }

    private Permit? FindLongestIdleLocked()
    {
        int anonymous = _permits.Count(static permit => !permit.IsAuthenticated && permit.IdleNumber != Permit.Active);
        return FindLongestIdleLocked(permit => anonymous <= maxConnections / 2 || !permit.IsAuthenticated);
    }

    private Permit? FindLongestIdleLocked(Func<Permit, bool> isCandidate) =>
        _permits.Where(isCandidate).MinBy(static permit => permit.IdleNumber) is { IdleNumber: not Permit.Active } idle
            ? idle
            : null;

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

    private Permit? FindChargedLocked(long maxBytes)
    {
        Permit? authenticated = _anonymousBytes > maxBytes / 2
            ? null
            : FindLongestIdleLocked(static permit => permit is { ChargedBytes: > 0, IsAuthenticated: true });
        return authenticated
            ?? FindLongestIdleLocked(static permit => permit is { ChargedBytes: > 0, IsAuthenticated: false });
    }

    private void AddBytesLocked(Permit permit, long bytes)
    {
        permit.ChargedBytes += bytes;
        if (!permit.IsAuthenticated) _anonymousBytes += bytes;
        if (bytes > 0) _extraMemory!.Reserve(bytes);
        if (bytes < 0) _extraMemory!.Release(-bytes);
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
        _permits.Remove(permit);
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
            }

            // An idle connection's idle time starts again.
            if (IdleNumber == Active) return;
            MarkActive();
            MarkIdle();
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
            Volatile.Write(ref _idleNumber, Interlocked.Increment(ref _limiter._lastIdleNumber));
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
    }
}
