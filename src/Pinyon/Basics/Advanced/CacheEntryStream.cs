using Pinyon.Values;

namespace Pinyon.Advanced;

/// <summary>
/// A read-only, forward-only stream over the value of a cache entry, returned by
/// <see cref="CacheGroup.OpenReadAsync"/>.
/// </summary>
/// <remarks>
/// The stream behaves the same for values of every size. It supports only asynchronous reads, because the bytes may
/// come from another node. A read throws <see cref="IOException"/> if the rest of the value is no longer available, for
/// example because its owner failed, or because the entry was replaced or evicted during a slow read. Dispose the
/// stream promptly to release the memory that it pins.
/// </remarks>
public sealed class CacheEntryStream : Stream
{
    private readonly CacheEntry _entry;
    private long _position;
    private bool _isDisposed;

    // The key's owner has already skipped the bytes before the start of a streamed value. A value in memory may be
    // complete, for example if it comes from the near cache, so this stream skips its first bytes.
    internal CacheEntryStream(CacheEntry entry, Index start = default)
    {
        _entry = entry;
        _position = entry.Stream is null
            ? Math.Max(entry.OmittedLength, ValueStream.GetOffset(start, entry.Length))
            : entry.OmittedLength;
    }

    /// <inheritdoc cref="CacheEntry.ContentType"/>
    public string? ContentType => _entry.ContentType;

    /// <inheritdoc cref="CacheEntry.IsStale"/>
    public bool IsStale => _entry.IsStale;

    /// <inheritdoc cref="CacheEntry.Status"/>
    public CacheEntryStatus Status => _entry.Status;

    internal CacheStatus CacheStatus => _entry.CacheStatus;

    internal ulong ETagVersion => _entry.ETagVersion;

    internal EntryType Type => _entry.Type;

    /// <summary>The entry without the bytes before <see cref="Position"/>. Reading it ends this stream's use.</summary>
    internal CacheEntry Unread => _entry.Stream is null ? new CacheEntry { Bytes = UnreadBytes } : _entry;

    private ReadOnlyMemory<byte> UnreadBytes => _entry.Bytes[(int)(_position - _entry.OmittedLength)..];

    /// <summary>The application-defined flags that were stored with the value.</summary>
    public uint Flags => _entry.Flags;

    /// <summary>The version of the entry. Every write of the key increases the version.</summary>
    public ulong Version => _entry.Version;

    /// <summary>The remaining time to live when the stream was opened, or null if the entry does not expire.</summary>
    public TimeSpan? TimeToLive => _entry.TimeToLive;

    /// <summary>The length of the whole value, in bytes.</summary>
    public override long Length => _entry.Length;

    /// <summary>The position within the whole value of the next byte to read.</summary>
    /// <exception cref="NotSupportedException">The property is set.</exception>
    public override long Position
    {
        get => _position;
        set => throw new NotSupportedException("The stream does not support seeking.");
    }

    /// <inheritdoc/>
    public override bool CanRead => !_isDisposed;

    /// <inheritdoc/>
    public override bool CanSeek => false;

    /// <inheritdoc/>
    public override bool CanWrite => false;

    /// <inheritdoc/>
    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        cancellationToken.ThrowIfCancellationRequested();
        int count = _entry.Stream is { } largeValue
            ? await largeValue.ReadAsync(buffer, cancellationToken)
            : ReadSmallValue(buffer.Span);
        _position += count;
        return count;
    }

    /// <inheritdoc/>
    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken)
    {
        ValidateBufferArguments(buffer, offset, count);
        return ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();
    }

    /// <summary>Not supported. Use <see cref="ReadAsync(Memory{byte}, CancellationToken)"/> instead.</summary>
    /// <exception cref="NotSupportedException">Always.</exception>
    public override int Read(byte[] buffer, int offset, int count) =>
        throw new NotSupportedException($"Synchronous reads are not supported. Use {nameof(ReadAsync)}.");

    /// <inheritdoc/>
    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    /// <inheritdoc/>
    public override void SetLength(long value) => throw new NotSupportedException();

    /// <inheritdoc/>
    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    /// <inheritdoc/>
    public override void Flush()
    {
    }

    /// <inheritdoc/>
    protected override void Dispose(bool disposing)
    {
        using var scope = CallerContext.Leave();
        if (disposing && !_isDisposed)
        {
            _isDisposed = true;
            _entry.Stream?.Dispose();
        }

        base.Dispose(disposing);
    }

    /// <summary>Returns whether a number is the entry's version, or the version that is its ETag.</summary>
    internal bool HasVersion(ulong? version) => version == Version || version == ETagVersion;

    private int ReadSmallValue(Span<byte> destination)
    {
        ReadOnlySpan<byte> remaining = UnreadBytes.Span;
        int count = Math.Min(remaining.Length, destination.Length);
        remaining[..count].CopyTo(destination);
        return count;
    }
}
