using Pinyon.Store;

namespace Pinyon.Entries.Loans;

/// <summary>
/// Opens large values as streams that read directly from the store, and manages the limited amount of memory that can
/// be pinned.
/// </summary>
internal sealed class LongReads(EntryReader reader, TimeProvider time)
{
    // The store limits pinned memory, and a client can read slowly, even deliberately. So that no caller has to wait
    // for a slow reader, the oldest streams are unpinned until the new value fits. An unpinned stream continues while
    // its entry is unchanged, and fails if the entry is replaced. Values that are being sent to replicas, and previous
    // values that updates return, are never unpinned early.

    private readonly Lock _lock = new();
    private readonly LinkedList<LentStream> _pinned = [];

    /// <summary>The queue of callers that are waiting to pin a value.</summary>
    public LoanQueue Queue { get; } = new(time);

    /// <summary>
    /// Opens a key's value as a stream, without waiting. The value is pinned if possible, but can be unpinned later to
    /// make space for other readers.
    /// </summary>
    /// <returns>The lookup result, which includes a stream if the entry was found.</returns>
    public EntryLook Open(in CacheKey key)
    {
        if (TryOpen(key, out EntryLook look))
        {
            if (look.Stream is not LentStream stream) return look;
            // No other thread has the stream yet, so it cannot be closed before this callback is set.
            stream.Closed = Forget;
            lock (_lock) stream.Place = _pinned.AddLast(stream);
            return look;
        }

        look = reader.Locate(key, out EntryInfo info, out int start);
        return look.State is EntryState.Found
            ? look with { Stream = new LentStream(reader, key, info, start) }
            : look;
    }

    /// <summary>
    /// Opens a key's value as a stream that stays pinned until it is disposed, so that the value remains readable after
    /// the entry is replaced.
    /// </summary>
    /// <returns>False if the limit on pinned memory is reached and no stream can be unpinned.</returns>
    public bool TryOpen(in CacheKey key, out EntryLook look)
    {
        EntryPin? pin;
        int start;
        while (!reader.TryPin(key, out look, out pin, out start))
        {
            if (!UnpinOldest()) return false;
        }

        if (pin is not null) look = look with { Stream = StreamOf(key, pin, start) };
        else Queue.End(); // An invalid or stale entry may have been pinned briefly, so wake any waiter.
        return true;
    }

    /// <summary>
    /// Pins a key's stored entry, even if it is invalidated or stale, and waits while the limit on pinned memory is
    /// reached.
    /// </summary>
    /// <param name="key">The key of the entry to pin.</param>
    /// <param name="patience">The maximum time to wait.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The pinned entry, or null if the wait timed out.</returns>
    public async ValueTask<LentEntry?> LendAsync(
        CacheKey key, TimeSpan patience, CancellationToken cancellationToken)
    {
        if (TryLend(key, out LentEntry? entry)) return entry;

        bool isPinned = await Queue.WaitAsync(() => TryLend(key, out entry), patience, cancellationToken);
        return isPinned ? entry : null;
    }

    /// <summary>
    /// Pins an entry's raw bytes for a short operation, unpinning the oldest streams if necessary. Never waits.
    /// </summary>
    /// <inheritdoc cref="EntryReader.TryPinStored"/>
    public bool TryPin(in CacheKey key, out EntryPin? pin, out byte[] prefix)
    {
        while (!reader.TryPinStored(key, out pin, out prefix))
        {
            if (!UnpinOldest()) return false;
        }

        return true;
    }

    /// <summary>Releases a pin that <see cref="TryPin"/> returned, and wakes the next waiter.</summary>
    public void Release(EntryPin pin)
    {
        pin.Dispose();
        Queue.End();
    }

    private bool TryLend(in CacheKey key, out LentEntry? entry)
    {
        entry = null;
        if (!TryPin(key, out EntryPin? pin, out byte[] prefix)) return false;
        int start = prefix.Length > 0 ? EntryPrefix.Read(prefix).Length : 0;
        entry = pin is null
            ? new LentEntry(default, [], null)
            : new LentEntry(pin.Info, prefix, StreamOf(key, pin, start));
        return true;
    }

    private LentStream StreamOf(in CacheKey key, EntryPin pin, int start) =>
        new(reader, key, pin.Info, start) { Pin = pin, Closed = _ => Queue.End() };

    private bool UnpinOldest()
    {
        LentStream? oldest;
        lock (_lock)
        {
            oldest = _pinned.First?.Value;
            if (oldest is not null) _pinned.RemoveFirst();
        }

        oldest?.Unpin();
        return oldest is not null;
    }

    private void Forget(LentStream stream)
    {
        lock (_lock)
        {
            if (stream.Place?.List is not null) _pinned.Remove(stream.Place);
        }

        Queue.End();
    }
}
