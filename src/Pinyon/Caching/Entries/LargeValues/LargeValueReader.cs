using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Entries.LargeValues;

/// <summary>
/// Opens large values as streams that read directly from the store, and manages the limited amount of memory that can
/// be pinned.
/// </summary>
internal sealed class LargeValueReader(EntryReader reader, TimeProvider time)
{
    // A stream pins its value, which keeps the store from reusing the value's memory. The store limits pinned memory,
    // and a client can read slowly, even deliberately. A new reader therefore waits only briefly, and the oldest
    // streams are then unpinned until its value fits. A write that finds no space does the same. Other groups cannot,
    // so an overdue stream is unpinned in any case. An unpinned stream continues while its entry is unchanged, and
    // fails if the entry is replaced or evicted. Values that are being sent to replicas are never unpinned early.

    /// <summary>How long a stream keeps its pin although others wait, and how long a reader waits for a pin.</summary>
    public static readonly TimeSpan GracePeriod = TimeSpan.FromMilliseconds(500);

    private readonly OrderedLock _lock = new();
    private readonly LinkedList<PinnedValueStream> _pinned = [];

    /// <summary>The queue of callers that are waiting to pin a value.</summary>
    public PinWaitQueue Queue { get; } = new(time);

    /// <summary>
    /// Opens a key's value as a stream. The value is pinned if possible, but can be unpinned later to make space
    /// for other readers.
    /// </summary>
    /// <param name="key">The key to look up.</param>
    /// <param name="start">The position in the value at which the stream starts.</param>
    /// <param name="cancellationToken">Cancels waiting for a pin.</param>
    public async ValueTask<OpenedValue> OpenAsync(CacheKey key, Index start, CancellationToken cancellationToken)
    {
        if (TryOpenPinned(key, start, out OpenedValue value)
            || await Queue.WaitAsync(() => TryOpenPinned(key, start, out value), GracePeriod, cancellationToken))
        {
            return value;
        }

        var buffer = new EntryBuffer(maxLength: 0);
        reader.Read(key, ref buffer, out EntryHeader entry);
        reader.ApplyStaleIfError(key.Hash, ref entry);
        if (entry.State is not EntryState.Found) return new OpenedValue(entry);

        int offset = entry.PrefixLength + ValueStream.GetOffset(start, entry.Length);
        return new OpenedValue(entry, buffer.ContentType, new PinnedValueStream(reader, key, buffer.Info, offset));
    }

    /// <summary>
    /// Opens the last <paramref name="length"/> bytes of a version of a key's value, even if that version is stale. The
    /// call does not count as an access, does not wait, and unpins no other stream.
    /// </summary>
    /// <returns>Null if the store lacks that version, or if the limit on pinned memory is reached.</returns>
    public ValueStream? TryOpenVersion(in CacheKey key, ulong version, int length)
    {
        if (!reader.TryPinStored(key, out EntryPin? pin, out _) || pin is null) return null;
        if (pin.Info.Version != version || pin.Info.Length < length)
        {
            Release(pin);
            return null;
        }

        PinnedValueStream stream = CreateStream(key, pin, (int)pin.Info.Length - length);
        AllowUnpinning(stream);
        return stream;
    }

    /// <summary>Opens a key's value as a pinned stream without waiting. It can be unpinned later.</summary>
    /// <returns>False if the limit on pinned memory is reached and no stream can be unpinned.</returns>
    public bool TryOpenPinned(in CacheKey key, Index start, out OpenedValue value)
    {
        var buffer = new EntryBuffer(maxLength: 0);
        EntryHeader entry;
        EntryPin? pin;
        value = default;
        while (!reader.TryPin(key, ref buffer, out entry, out pin))
        {
            if (!UnpinOldest(GracePeriod)) return false;
        }

        if (pin is null)
        {
            // Wake any caller that waits for pinned memory, because TryPin may have briefly pinned an invalid or stale
            // entry.
            Queue.SignalRelease();
            value = new OpenedValue(entry);
            return true;
        }

        int offset = entry.PrefixLength + ValueStream.GetOffset(start, entry.Length);
        PinnedValueStream stream = CreateStream(key, pin, offset);
        AllowUnpinning(stream);
        value = new OpenedValue(entry, buffer.ContentType, stream);
        return true;
    }

    /// <summary>
    /// Pins a key's stored entry, even if it is invalidated or stale, and waits while the limit on pinned memory is
    /// reached.
    /// </summary>
    /// <param name="key">The key of the entry to pin.</param>
    /// <param name="timeout">The maximum time to wait.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The pinned entry, or null if the wait timed out.</returns>
    public async ValueTask<PinnedEntry?> PinEntryAsync(
        CacheKey key, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (TryPinEntry(key, out PinnedEntry? entry)) return entry;

        bool isPinned = await Queue.WaitAsync(() => TryPinEntry(key, out entry), timeout, cancellationToken);
        return isPinned ? entry : null;
    }

    /// <summary>
    /// Pins an entry's raw bytes for a short operation, without waiting. If necessary, unpins the oldest streams that
    /// have had their pins for <paramref name="minAge"/>.
    /// </summary>
    /// <inheritdoc cref="EntryReader.TryPinStored"/>
    public bool TryPin(
        in CacheKey key, out EntryPin? pin, out byte[] prefix, bool ignoresQuota = false, TimeSpan minAge = default)
    {
        while (!reader.TryPinStored(key, out pin, out prefix, ignoresQuota))
        {
            if (!UnpinOldest(minAge)) return false;
        }

        return true;
    }

    /// <summary>Releases a pin that <see cref="TryPin"/> returned, and wakes the next waiter.</summary>
    public void Release(EntryPin pin)
    {
        pin.Dispose();
        Queue.SignalRelease();
    }

    /// <summary>Unpins the oldest stream, for a write that has found no space.</summary>
    /// <returns>False if no stream has had its pin for the <see cref="GracePeriod"/>.</returns>
    public bool UnpinForWrite() => UnpinOldest(GracePeriod);

    /// <summary>Unpins the streams that have had their pins for 15 seconds, plus one second per megabyte.</summary>
    public void UnpinOverdue()
    {
        PinnedValueStream[] overdue;
        using (_lock.Enter())
        {
            if (_pinned.Count == 0) return;
            overdue = [.. _pinned.Where(IsOverdue)];
            foreach (PinnedValueStream stream in overdue) _pinned.Remove(stream.ListNode!);
        }

        foreach (PinnedValueStream stream in overdue) stream.Unpin();
    }

    private bool IsOverdue(PinnedValueStream stream) =>
        time.GetElapsedTime(stream.PinnedAt) > TimeSpan.FromSeconds(15 + (stream.Length >> 20));

    private bool TryPinEntry(in CacheKey key, out PinnedEntry? entry)
    {
        entry = null;
        if (!TryPin(key, out EntryPin? pin, out byte[] prefix, minAge: GracePeriod)) return false;
        int valueOffset = prefix.Length > 0 ? EntryPrefix.Read(prefix).Length : 0;
        entry = pin is null
            ? new PinnedEntry(default, [], null)
            : new PinnedEntry(pin.Info, prefix, CreateStream(key, pin, valueOffset));
        return true;
    }

    private PinnedValueStream CreateStream(in CacheKey key, EntryPin pin, int valueOffset) =>
        new(reader, key, pin.Info, valueOffset) { Pin = pin, Closed = _ => Queue.SignalRelease() };

    // Adds a stream to the list of streams that may be unpinned, with a callback that removes it when it is closed.
    // Setting the callback needs no lock, because no other thread has the stream yet.
    private void AllowUnpinning(PinnedValueStream stream)
    {
        stream.Closed = OnStreamClosed;
        stream.PinnedAt = time.GetTimestamp();
        using (_lock.Enter()) stream.ListNode = _pinned.AddLast(stream);
    }

    private bool UnpinOldest(TimeSpan minAge)
    {
        PinnedValueStream? oldest;
        using (_lock.Enter())
        {
            oldest = _pinned.First?.Value;
            if (oldest is null || time.GetElapsedTime(oldest.PinnedAt) < minAge) return false;
            _pinned.RemoveFirst();
        }

        oldest.Unpin();
        return true;
    }

    private void OnStreamClosed(PinnedValueStream stream)
    {
        using (_lock.Enter())
        {
            if (stream.ListNode?.List is not null) _pinned.Remove(stream.ListNode);
        }

        Queue.SignalRelease();
    }
}

/// <summary>The result of opening a large value.</summary>
/// <param name="Entry">The result of the lookup.</param>
/// <param name="ContentType">The entry's content type, or null.</param>
/// <param name="Stream">The requested end of the value, if the entry was found. The caller must dispose it.</param>
internal readonly record struct OpenedValue(EntryHeader Entry, string? ContentType = null, ValueStream? Stream = null);

/// <summary>A stored entry whose memory is pinned, so that its value can be streamed without copying.</summary>
/// <param name="Info">The store's metadata for the entry, or <c>default</c> if the key has no entry.</param>
/// <param name="Prefix">
/// The entry's first bytes, which include the whole prefix; empty if the entry has no prefix.
/// </param>
/// <param name="Stream">The stream over the value, or null if the key has no entry. The caller must dispose it.</param>
internal sealed record PinnedEntry(EntryInfo Info, byte[] Prefix, ValueStream? Stream);
