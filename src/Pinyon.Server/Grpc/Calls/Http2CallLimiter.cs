using Microsoft.AspNetCore.Connections;

namespace Pinyon.Server.Grpc.Calls;

/// <summary>
/// Limits the total number of concurrent gRPC calls across all HTTP/2 connections, and shares the limit fairly.
/// Kestrel limits calls only per connection. See docs/internals/decisions.md#kestrel-limits.
/// </summary>
/// <remarks>
/// When the limit is reached, a connection that already has its fair share cannot start another call until one of its
/// own calls completes. A new connection can therefore always start its first call, even if thousands of other
/// connections are busy.
/// </remarks>
/// <param name="maxCalls">The total number of calls at which connections are restricted to their fair share.</param>
internal sealed class Http2CallLimiter(int maxCalls)
{
    /// <summary>The maximum number of concurrent calls on one HTTP/2 connection.</summary>
    public const int MaxCallsPerConnection = 1_000;

    /// <summary>The most calls that one connection starts before other connections get a turn.</summary>
    public const int MaxBurstCalls = 32;

    /// <summary>
    /// The free permits that each call of a burst needs. Kestrel decodes a call's headers before the node can refuse
    /// them, and a few compressed bytes can expand to the memory of several calls. The smallest servers therefore
    /// start the calls of two or more connections one at a time.
    /// </summary>
    private const int PermitsPerBurstCall = 128;

    private readonly int _maxCalls = maxCalls;
    private int _activeCalls;
    private int _connections;

    /// <summary>
    /// Registers a new connection and returns its quota. Dispose the quota when the connection closes.
    /// </summary>
    public ConnectionQuota AddConnection()
    {
        Interlocked.Increment(ref _connections);
        return new ConnectionQuota(this);
    }

    /// <summary>Counts the concurrent calls of one connection against the shared limit.</summary>
    internal sealed class ConnectionQuota(Http2CallLimiter limiter) : IDisposable
    {
        private int _activeCalls;
        private TaskCompletionSource? _released;
        private volatile bool _isAborted;

        /// <summary>
        /// Whether this connection may start another gRPC call. It may if all connections together are below the call
        /// limit, or if this connection has fewer calls than its equal share of that limit.
        /// </summary>
        public bool HasPermit => Volatile.Read(ref limiter._activeCalls) < limiter._maxCalls
            || Volatile.Read(ref _activeCalls) < Math.Max(1, limiter._maxCalls / limiter._connections);

        /// <summary>
        /// How many calls a connection with a permit may start at once. A call is counted only when it runs, so the
        /// connections divide the free permits among their bursts. Each can start at least one call.
        /// </summary>
        public int BurstCalls => Math.Clamp(
            (limiter._maxCalls - Volatile.Read(ref limiter._activeCalls))
                / (PermitsPerBurstCall * Math.Max(limiter._connections, 1)),
            1,
            MaxBurstCalls);

        /// <summary>Waits until this connection may start another call. Only one caller may wait at a time.</summary>
        /// <exception cref="ConnectionAbortedException"><see cref="Abort"/> was called.</exception>
        public async ValueTask WaitAsync()
        {
            while (!HasPermit)
            {
                var released = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                Interlocked.Exchange(ref _released, released);
                if (_isAborted) throw new ConnectionAbortedException();
                if (!HasPermit) await released.Task;
            }
        }

        /// <summary>Fails the waits of a closed connection, so that Kestrel frees its streams at once.</summary>
        public void Abort()
        {
            _isAborted = true;
            Interlocked.Exchange(ref _released, null)?.TrySetResult();
        }

        /// <summary>Records that a call has started on this connection.</summary>
        public void Acquire()
        {
            Interlocked.Increment(ref _activeCalls);
            Interlocked.Increment(ref limiter._activeCalls);
        }

        /// <summary>Records that a call has completed, and wakes the caller of <see cref="WaitAsync"/>.</summary>
        public void Release()
        {
            Interlocked.Decrement(ref _activeCalls);
            Interlocked.Decrement(ref limiter._activeCalls);
            Interlocked.Exchange(ref _released, null)?.TrySetResult();
        }

        /// <summary>
        /// Unregisters the closed connection. Calls that are still running count against the limit until they complete.
        /// </summary>
        public void Dispose() => Interlocked.Decrement(ref limiter._connections);
    }
}
