using Pinyon.Store;
using Pinyon.Versions;

namespace Pinyon.Entries.Loans;

/// <summary>
/// Receives large values from streams directly into uncommitted entries in the store, without an intermediate buffer.
/// </summary>
internal sealed class LongWrites(EntryStore store, MonotonicTime clock, TimeProvider time)
{
    // The store limits the memory for values that are being received. A slow transfer may continue while no other
    // transfer is waiting. Otherwise, the oldest transfer that is slower than MinBytesPerSecond is aborted.

    /// <summary>
    /// The minimum transfer rate in bytes per second. It is enforced after <see cref="Grace"/>, and only while other
    /// transfers are waiting.
    /// </summary>
    private const long SlowestRate = 1 << 20;

    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly List<Incoming> _incoming = [];

    /// <summary>The queue of callers that are waiting for store memory to receive a value.</summary>
    public LoanQueue Queue { get; } = new(time);

    /// <summary>
    /// Reads a streamed value into an uncommitted entry, waiting first if too many bytes are already being received.
    /// </summary>
    /// <param name="key">The key of the entry.</param>
    /// <param name="prefix">The encoded entry prefix to store in front of the value, or empty.</param>
    /// <param name="value">The stream, which is read to its end.</param>
    /// <param name="patience">The maximum time to wait for store memory.</param>
    /// <param name="cancellationToken">Cancels the wait and the transfer.</param>
    /// <returns>The uncommitted entry, which the caller must release; or null and the reason for the failure.</returns>
    /// <exception cref="IOException">The value was not received completely.</exception>
    public async ValueTask<(EntryDraft? Draft, DraftStatus Status)> ReceiveAsync(
        CacheKey key,
        ReadOnlyMemory<byte> prefix,
        ValueStream value,
        TimeSpan patience,
        CancellationToken cancellationToken)
    {
        long length = prefix.Length + value.Length;
        if (length > StoreOptions.MaxValueBytesLimit) return (null, DraftStatus.TooLarge);

        DraftStatus status = store.Draft(key.Entry, length, clock.Now, out EntryDraft? draft);
        if (status is DraftStatus.Busy && patience > TimeSpan.Zero)
        {
            await Queue.WaitAsync(TryAgain, patience, cancellationToken);
        }

        if (draft is null) return (null, status);

        using var incoming = new Incoming(draft, time.GetTimestamp(), cancellationToken);
        lock (_lock) _incoming.Add(incoming);
        try
        {
            draft.Append(prefix.Span);
            while (draft.Written < draft.Length)
            {
                draft.Advance(await value.ReadAsync(draft.GetMemory(), incoming.Token));
            }

            return (draft, status);
        }
        catch (Exception fault)
        {
            End(draft);
            if (fault is OperationCanceledException && incoming.IsGivenUp) return (null, DraftStatus.Busy);
            throw;
        }
        finally
        {
            lock (_lock) _incoming.Remove(incoming);
        }

        bool TryAgain()
        {
            status = store.Draft(key.Entry, length, clock.Now, out draft);
            if (status is DraftStatus.Busy) GiveUpSlow();
            return status is not DraftStatus.Busy;
        }
    }

    /// <summary>
    /// Reserves an uncommitted entry of <paramref name="length"/> bytes without waiting, or returns null if there is no
    /// space. Release the entry with <see cref="End"/>.
    /// </summary>
    public EntryDraft? TryBegin(in CacheKey key, long length)
    {
        store.Draft(key.Entry, length, clock.Now, out EntryDraft? draft);
        return draft;
    }

    /// <summary>
    /// Releases an uncommitted entry after it has been committed or abandoned, and wakes the next waiter.
    /// </summary>
    public void End(EntryDraft draft)
    {
        draft.Dispose();
        Queue.End();
    }

    private void GiveUpSlow()
    {
        lock (_lock)
        {
            _incoming.Find(each => !each.IsGivenUp && time.GetElapsedTime(each.Since)
                > Grace + TimeSpan.FromSeconds(each.Draft.Written / (double)SlowestRate))?.GiveUp();
        }
    }

    /// <summary>
    /// Tracks one value that is being received, so that the transfer can be aborted if it is too slow.
    /// </summary>
    private sealed class Incoming(EntryDraft draft, long since, CancellationToken caller) : IDisposable
    {
        private readonly CancellationTokenSource _end = CancellationTokenSource.CreateLinkedTokenSource(caller);

        public EntryDraft Draft => draft;

        public long Since => since;

        public CancellationToken Token => _end.Token;

        public bool IsGivenUp { get; private set; }

        public void GiveUp()
        {
            IsGivenUp = true;
            _ = CancelAsync();
        }

        public void Dispose() => _end.Dispose();

        private async Task CancelAsync()
        {
            // Cancel asynchronously, so that the aborted transfer's continuations do not delay the waiting caller.
            await Task.Yield();
            try
            {
                _end.Cancel();
            }
            catch (ObjectDisposedException)
            {
                // The transfer completed in the meantime, so there is nothing to cancel.
            }
        }
    }
}
