using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Entries.LargeValues;

/// <summary>
/// Receives large values from streams directly into uncommitted entries in the store, without an intermediate buffer.
/// </summary>
internal sealed class LargeValueWriter(EntryStore store, MonotonicTime clock, TimeProvider time, BackgroundTasks tasks)
{
    // The store limits the memory for values that are being received. A slow transfer may continue while no other
    // transfer is waiting. Otherwise, the oldest transfer that is slower than MinBytesPerSecond is aborted.

    /// <summary>
    /// The minimum transfer rate in bytes per second. It is enforced after <see cref="RateGracePeriod"/>, and only
    /// while other transfers are waiting.
    /// </summary>
    private const long MinBytesPerSecond = 1 << 20;

    private static readonly TimeSpan RateGracePeriod = TimeSpan.FromSeconds(1);

    private readonly OrderedLock _lock = new();
    private readonly List<IncomingValue> _transfers = [];

    /// <summary>The queue of callers that are waiting for store memory to receive a value.</summary>
    public PinWaitQueue Queue { get; } = new(time);

    /// <inheritdoc cref="LargeValueReader.UnpinForWrite"/>
    public Func<bool> TryUnpin { get; set; } = static () => false;

    /// <summary>Returns the maximum length, including an encoded prefix, of an entry in any store.</summary>
    public static int GetMaxLength(ReadOnlySpan<byte> prefix) =>
        prefix.IsEmpty || EntryPrefix.Read(prefix).Type is EntryType.String
            ? StoreOptions.MaxValueBytesLimit
            : StoreOptions.MaxOversizedValueBytesLimit;

    /// <summary>
    /// Reads a streamed value into an uncommitted entry, waiting first if too many bytes are already being received.
    /// </summary>
    /// <param name="key">The key of the entry.</param>
    /// <param name="prefix">The encoded entry prefix to store in front of the value, or empty.</param>
    /// <param name="value">The stream, which is read to its end.</param>
    /// <param name="isUnevictableCopy">See <see cref="WriteOptions.IsUnevictableCopy"/>.</param>
    /// <param name="timeout">The maximum time to wait for store memory.</param>
    /// <param name="cancellationToken">Cancels the wait and the transfer.</param>
    /// <returns>The uncommitted entry, which the caller must release; or null and the reason for the failure.</returns>
    /// <exception cref="IOException">The value was not received completely.</exception>
    public async ValueTask<(UncommittedEntry? Uncommitted, BeginWriteStatus Status)> ReceiveAsync(
        CacheKey key,
        ReadOnlyMemory<byte> prefix,
        ValueStream value,
        bool isUnevictableCopy,
        TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        long length = prefix.Length + value.Length;
        if (length > GetMaxLength(prefix.Span)) return (null, BeginWriteStatus.TooLarge);

        UncommittedEntry? uncommitted;
        BeginWriteStatus status;
        Reserve();
        if (status is BeginWriteStatus.Busy && timeout > TimeSpan.Zero)
        {
            await Queue.WaitAsync(TryReserveAgain, timeout, cancellationToken);
        }

        if (uncommitted is null) return (null, status);

        using var transfer = new IncomingValue(uncommitted, time.GetTimestamp(), cancellationToken);
        using (_lock.Enter()) _transfers.Add(transfer);
        try
        {
            uncommitted.Append(prefix.Span);
            while (uncommitted.BytesWritten < uncommitted.Length)
            {
                uncommitted.Advance(await value.ReadAsync(uncommitted.GetMemory(), transfer.Token));
            }

            return (uncommitted, status);
        }
        catch (Exception exception)
        {
            Release(uncommitted);
            if (exception is OperationCanceledException && transfer.IsAborted) return (null, BeginWriteStatus.Busy);
            throw;
        }
        finally
        {
            using (_lock.Enter()) _transfers.Remove(transfer);
        }

        void Reserve()
        {
            do
            {
                status = store.BeginWrite(
                    key.StoreKey, length, clock.Now, out uncommitted, ignoresQuota: false, isUnevictableCopy);
            }
            while (status is BeginWriteStatus.Busy && TryUnpin());
        }

        bool TryReserveAgain()
        {
            Reserve();
            if (status is BeginWriteStatus.Busy) AbortSlowTransfer();
            return status is not BeginWriteStatus.Busy;
        }
    }

    /// <summary>
    /// Reserves an uncommitted entry of <paramref name="length"/> bytes without waiting, or returns null if there is no
    /// space. Release the entry with <see cref="Release"/>.
    /// </summary>
    public UncommittedEntry? TryReserve(in CacheKey key, long length, bool ignoresQuota)
    {
        store.BeginWrite(key.StoreKey, length, clock.Now, out UncommittedEntry? uncommitted, ignoresQuota);
        return uncommitted;
    }

    /// <summary>Works like <see cref="TryReserve"/>, for a value that could also be received into a buffer.</summary>
    public UncommittedEntry? TryReserveSpare(in CacheKey key, long length) =>
        length <= StoreOptions.MaxValueBytesLimit && store.HasSpareMemoryFor(key.StoreKey, length)
            ? TryReserve(key, length, ignoresQuota: false)
            : null;

    /// <summary>
    /// Releases an uncommitted entry after it has been committed or abandoned, and wakes the next waiter.
    /// </summary>
    public void Release(UncommittedEntry uncommitted)
    {
        uncommitted.Dispose();
        Queue.SignalRelease();
    }

    private void AbortSlowTransfer()
    {
        using (_lock.Enter())
        {
            _transfers
                .Find(each => !each.IsAborted && time.GetElapsedTime(each.StartedAt) > RateGracePeriod
                    + TimeSpan.FromSeconds(each.Uncommitted.BytesWritten / (double)MinBytesPerSecond))
                ?.Abort(tasks);
        }
    }

    /// <summary>
    /// Tracks one value that is being received, so that the transfer can be aborted if it is too slow.
    /// </summary>
    private sealed class IncomingValue(UncommittedEntry uncommitted, long startedAt, CancellationToken caller)
        : IDisposable
    {
        private readonly CancellationTokenSource _cancellation =
            CancellationTokenSource.CreateLinkedTokenSource(caller);

        public UncommittedEntry Uncommitted => uncommitted;

        public long StartedAt => startedAt;

        public CancellationToken Token => _cancellation.Token;

        public bool IsAborted { get; private set; }

        public void Abort(BackgroundTasks tasks)
        {
            IsAborted = true;

            // Cancel in the background, so that the aborted transfer's continuations do not delay the waiting caller.
            tasks.Defer(Cancel);
        }

        public void Dispose() => _cancellation.Dispose();

        private void Cancel()
        {
            try
            {
                _cancellation.Cancel();
            }
            catch (ObjectDisposedException)
            {
                // The transfer completed in the meantime, so there is nothing to cancel.
            }
        }
    }
}
