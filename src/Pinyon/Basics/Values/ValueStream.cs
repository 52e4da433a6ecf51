namespace Pinyon.Values;

/// <summary>The base class of read-only, forward-only streams over a large value.</summary>
/// <remarks>
/// The value is not buffered. Its bytes stay in this node's store, or at the sending member, until they are read.
/// </remarks>
/// <param name="length">The length of the value, in bytes.</param>
internal abstract class ValueStream(long length) : Stream
{
    private long _position;

    public sealed override bool CanRead => true;

    public sealed override bool CanSeek => false;

    public sealed override bool CanWrite => false;

    public sealed override long Length => length;

    /// <summary>The number of bytes that have been read so far.</summary>
    /// <exception cref="NotSupportedException">The property is set.</exception>
    public sealed override long Position
    {
        get => _position;
        set => throw new NotSupportedException("A value stream does not support seeking.");
    }

    /// <summary>Whether the value is in this node's store, so that <see cref="SendTo"/> is worth a try.</summary>
    public virtual bool IsInStore => false;

    /// <summary>The time from the start of a received value until this node last allowed more of it.</summary>
    public TimeSpan FlowControlDelay { get; protected set; }

    /// <summary>
    /// Converts <paramref name="start"/> to an offset in a value of <paramref name="valueLength"/> bytes. A position
    /// outside the value becomes the value's start or end.
    /// </summary>
    public static int GetOffset(Index start, long valueLength)
    {
        long offset = start.IsFromEnd ? valueLength - start.Value : start.Value;
        return (int)Math.Clamp(offset, 0, valueLength);
    }

    public sealed override async ValueTask<int> ReadAsync(
        Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        var wanted = (int)Math.Min(buffer.Length, length - _position);
        if (wanted == 0) return 0;

        int count = await ReadNextAsync(buffer[..wanted], cancellationToken);
        _position += count;
        return count;
    }

    /// <summary>Offers up to <paramref name="maxBytes"/> of the next bytes to a connection, without a copy.</summary>
    /// <returns>The number of bytes that were sent. It is 0 unless the value is pinned in this node's store.</returns>
    public int SendTo(IByteSink sink, int maxBytes)
    {
        int count = SendNextTo(sink, (int)Math.Min(maxBytes, length - _position));
        _position += count;
        return count;
    }

    /// <summary>Reads until <paramref name="buffer"/> is full.</summary>
    /// <remarks>
    /// This replaces <see cref="Stream.ReadExactlyAsync(Memory{byte}, CancellationToken)"/>, which continues on the
    /// thread pool and would break the determinism of simulation tests.
    /// </remarks>
    /// <exception cref="EndOfStreamException">The value ends before the buffer is full.</exception>
    public async ValueTask FillAsync(Memory<byte> buffer, CancellationToken cancellationToken)
    {
        while (!buffer.IsEmpty)
        {
            int count = await ReadAsync(buffer, cancellationToken);
            if (count == 0) throw new EndOfStreamException();
            buffer = buffer[count..];
        }
    }

    public sealed override Task<int> ReadAsync(
        byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    /// <summary>
    /// Not supported, because the value may have to be received from another member. Read asynchronously instead.
    /// </summary>
    /// <exception cref="NotSupportedException">Always.</exception>
    public sealed override int Read(byte[] buffer, int offset, int count) =>
        throw new NotSupportedException($"Use {nameof(ReadAsync)}.");

    public sealed override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public sealed override void SetLength(long value) => throw new NotSupportedException();

    public sealed override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public sealed override void Flush()
    {
    }

    /// <summary>Reads the next bytes of the value into <paramref name="destination"/>.</summary>
    /// <param name="destination">
    /// The buffer to fill. It is never empty, and never longer than the rest of the value.
    /// </param>
    /// <param name="cancellationToken">Cancels the read.</param>
    /// <returns>The number of bytes read, at least 1.</returns>
    /// <exception cref="IOException">The rest of the value is no longer available.</exception>
    protected abstract ValueTask<int> ReadNextAsync(Memory<byte> destination, CancellationToken cancellationToken);

    /// <summary>Offers exactly the next <paramref name="count"/> bytes to a sink, or else returns 0.</summary>
    protected virtual int SendNextTo(IByteSink sink, int count) => 0;
}
