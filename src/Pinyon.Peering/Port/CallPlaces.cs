namespace Pinyon.Peering.Port;

/// <summary>
/// Limits the total number of concurrent gRPC calls across all bulk connections, and shares the limit fairly.
/// </summary>
/// <remarks>
/// When the limit is reached, a connection that already has its fair share cannot start another call until one of its
/// own calls completes. A new connection can therefore always start its first call, even if thousands of other
/// connections are busy.
/// </remarks>
/// <param name="most">The total number of calls at which connections are restricted to their fair share.</param>
internal sealed class CallPlaces(int most)
{
    /// <summary>The maximum number of concurrent calls on one HTTP/2 connection.</summary>
    public const int MostOfOne = 1_000;

    private readonly int _most = most;
    private int _taken;
    private int _connections;

    /// <summary>
    /// Registers a new connection and returns its quota. Dispose the quota when the connection closes.
    /// </summary>
    public Part Open()
    {
        Interlocked.Increment(ref _connections);
        return new Part(this);
    }

    /// <summary>Counts the concurrent calls of one connection against the shared limit.</summary>
    internal sealed class Part(CallPlaces all) : IDisposable
    {
        private int _taken;
        private TaskCompletionSource? _freed;

        /// <summary>
        /// Whether this connection may start another call, because either the total is below the limit or the
        /// connection is below its fair share.
        /// </summary>
        public bool IsFree => Volatile.Read(ref all._taken) < all._most
            || Volatile.Read(ref _taken) < Math.Max(1, all._most / all._connections);

        /// <summary>Waits until this connection may start another call. Only one caller may wait at a time.</summary>
        public async ValueTask WaitAsync()
        {
            while (!IsFree)
            {
                var freed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                Interlocked.Exchange(ref _freed, freed);
                if (!IsFree) await freed.Task;
            }
        }

        /// <summary>Records that a call has started on this connection.</summary>
        public void Take()
        {
            Interlocked.Increment(ref _taken);
            Interlocked.Increment(ref all._taken);
        }

        /// <summary>Records that a call has completed, and wakes the caller of <see cref="WaitAsync"/>.</summary>
        public void GiveBack()
        {
            Interlocked.Decrement(ref _taken);
            Interlocked.Decrement(ref all._taken);
            Interlocked.Exchange(ref _freed, null)?.TrySetResult();
        }

        /// <summary>
        /// Unregisters the closed connection. Calls that are still running count against the limit until they complete.
        /// </summary>
        public void Dispose() => Interlocked.Decrement(ref all._connections);
    }
}
