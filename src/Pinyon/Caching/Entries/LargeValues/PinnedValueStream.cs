using System.Buffers;
using Pinyon.Store;
using Pinyon.Values;

namespace Pinyon.Entries.LargeValues;

/// <summary>A stream that reads a large value directly from the store's memory.</summary>
/// <remarks>
/// While the value is pinned, it stays readable even if the entry is replaced or removed. Without a pin, reading fails
/// as soon as the entry changes.
/// </remarks>
/// <param name="reader">Reads from the store while the value is not pinned. Null if it stays pinned.</param>
/// <param name="key">The entry's key.</param>
/// <param name="info">The store's metadata for the entry.</param>
/// <param name="valueOffset">The offset of the stream's first byte in the stored bytes, including the prefix.</param>
internal sealed class PinnedValueStream(EntryReader? reader, CacheKey key, EntryInfo info, int valueOffset)
    : ValueStream(info.Length - valueOffset)
{
    /// <summary>
    /// The maximum number of bytes per read while the value is not pinned. Such a read holds a store lock.
    /// </summary>
    private const int MaxUnpinnedReadBytes = 64 << 10;

    private readonly OrderedLock _lock = new(LockRank.StoreReader);
    private EntryPin? _pin;
    private ReadOnlySequence<byte> _unread; // Valid only together with the pin.
    private bool _isClosed;

    /// <summary>The pin that prevents the value's memory from being freed. Disposing the stream releases it.</summary>
    public EntryPin Pin
    {
        init
        {
            _pin = value;
            _unread = value.Bytes.Slice(valueOffset);
        }
    }

    public override bool IsInStore => true;

    /// <summary>
    /// This stream's node in the list of pinned streams that <see cref="LargeValueReader"/> maintains, or null if the
    /// stream is not listed.
    /// </summary>
    public LinkedListNode<PinnedValueStream>? ListNode { get; set; }

    /// <summary>The timestamp at which the stream was added to that list.</summary>
    public long PinnedAt { get; set; }

    /// <summary>A callback that is invoked once, when the stream is disposed.</summary>
    public Action<PinnedValueStream>? Closed { get; set; }

    /// <summary>
    /// Releases the pin early. The stream continues to read from the store for as long as the entry is unchanged.
    /// </summary>
    public void Unpin()
    {
        using (_lock.Enter())
        {
            _pin?.Dispose();
            _pin = null;
        }
    }

    protected override ValueTask<int> ReadNextAsync(Memory<byte> destination, CancellationToken cancellationToken)
    {
        // Hold the lock while copying, because a disconnecting client can dispose the stream and unpin the memory from
        // another thread.
        using (_lock.Enter())
        {
            ObjectDisposedException.ThrowIf(_isClosed, this);
            return new(_pin is null ? ReadUnpinned(destination.Span) : ReadPinned(destination.Span));
        }
    }

    protected override int SendNextTo(IByteSink sink, int count)
    {
        using (_lock.Enter())
        {
            if (_pin is null) return 0;
            int sent = sink.Send(_unread.Slice(0, count));
            _unread = _unread.Slice(sent);
            return sent;
        }
    }

    protected override void Dispose(bool disposing)
    {
        bool isFirst;
        using (_lock.Enter())
        {
            isFirst = !_isClosed;
            _isClosed = true;
            Unpin();
        }

        if (isFirst) Closed?.Invoke(this);
        base.Dispose(disposing);
    }

    private int ReadPinned(Span<byte> destination)
    {
        int count = Math.Min(_unread.First.Length, destination.Length);
        _unread.FirstSpan[..count].CopyTo(destination);
        _unread = _unread.Slice(count);
        return count;
    }

    private int ReadUnpinned(Span<byte> destination)
    {
        destination = destination[..Math.Min(destination.Length, MaxUnpinnedReadBytes)];
        return reader!.TryReadRange(key, info.Version, valueOffset + Position, destination)
            ? destination.Length
            : throw new IOException("The value was replaced before it had been read completely.");
    }
}
