using Pinyon.Store.Entries;

namespace Pinyon.Store;

/// <summary>
/// An entry whose value is being written incrementally, directly into store memory. Readers cannot see the entry until
/// it is committed.
/// </summary>
/// <remarks>
/// Fill the value from start to end, from one thread at a time, and commit it with
/// <see cref="EntryStore.Write(UncommittedEntry, in WriteOptions, long)"/>. An entry that is not committed must be
/// disposed; otherwise the store never gets its memory back.
/// </remarks>
internal sealed class UncommittedEntry : IDisposable
{
    public const int MaxSpareBytes = EntryLayout.MaxSpareBytes;

    private readonly byte[] _key;
    private readonly ulong _hash;
    private readonly SegmentMemory[] _segments;
    private readonly uint _entry;
    private IValueOwner? _owner;
    private int _segmentIndex;
    private int _segmentOffset;

    internal UncommittedEntry(IValueOwner owner, scoped EntryKey key, uint entry, SegmentMemory[] segments, long length)
    {
        _owner = owner;
        _key = key.Bytes.ToArray();
        _hash = key.Hash;
        _entry = entry;
        _segments = segments;
        Length = length;
    }

    /// <summary>The total length of the value, in bytes.</summary>
    public long Length { get; }

    /// <summary>
    /// The part of <see cref="Length"/> that is not written, so that the committed value can grow in place. It must be
    /// 0 for a value of up to 64 KB, and otherwise at most <see cref="MaxSpareBytes"/>.
    /// </summary>
    public int SpareBytes { get; set; }

    /// <summary>The number of value bytes that have been written so far.</summary>
    public long BytesWritten { get; private set; }

    internal EntryKey HashedKey => new(_key, _hash);

    internal IValueOwner Owner => _owner ?? throw new ObjectDisposedException(nameof(UncommittedEntry));

    internal uint Entry => _entry;

    /// <summary>
    /// Returns the contiguous buffer into which the next bytes of the value must be written, or an empty buffer if the
    /// value is complete.
    /// </summary>
    /// <exception cref="ObjectDisposedException">The entry was already committed or disposed.</exception>
    public Memory<byte> GetMemory()
    {
        _ = Owner;
        return BytesWritten == Length ? Memory<byte>.Empty : _segments[_segmentIndex].Memory[_segmentOffset..];
    }

    /// <summary>
    /// Records that <paramref name="count"/> bytes were written to the buffer returned by <see cref="GetMemory"/>.
    /// </summary>
    /// <param name="count">The number of bytes written. Must not exceed the length of that buffer.</param>
    public void Advance(int count)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(count);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(count, GetMemory().Length);
        BytesWritten += count;
        _segmentOffset += count;
        if (BytesWritten == Length || _segmentOffset < _segments[_segmentIndex].Memory.Length) return;
        _segmentIndex++;
        _segmentOffset = 0;
    }

    /// <summary>
    /// Copies <paramref name="bytes"/> to the end of the part of the value that has been written so far.
    /// </summary>
    /// <param name="bytes">The bytes to append. Must not exceed the remaining length of the value.</param>
    public void Append(scoped ReadOnlySpan<byte> bytes)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(bytes.Length, Length - BytesWritten, nameof(bytes));
        while (!bytes.IsEmpty)
        {
            Span<byte> destination = GetMemory().Span;
            int count = Math.Min(destination.Length, bytes.Length);
            bytes[..count].CopyTo(destination);
            Advance(count);
            bytes = bytes[count..];
        }
    }

    /// <summary>Replaces bytes that have already been written.</summary>
    public void Overwrite(int offset, scoped ReadOnlySpan<byte> bytes)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(offset, BytesWritten - bytes.Length);
        for (int i = 0; !bytes.IsEmpty; i++)
        {
            Span<byte> segment = _segments[i].GetSpan();
            int skipped = Math.Min(offset, segment.Length);
            int count = Math.Min(segment.Length - skipped, bytes.Length);
            bytes[..count].CopyTo(segment[skipped..]);
            offset -= skipped;
            bytes = bytes[count..];
        }
    }

    /// <summary>
    /// Abandons the write and releases the entry's reserved memory to the store. Does nothing if the entry was
    /// committed.
    /// </summary>
    public void Dispose()
    {
        if (Close() is { } owner) owner.Discard(_entry);
    }

    /// <summary>
    /// Closes the entry by invalidating its buffers, so that the caller can no longer write to store memory.
    /// </summary>
    /// <returns>The owner of the memory, or null if the entry was already closed.</returns>
    internal IValueOwner? Close()
    {
        IValueOwner? owner = Interlocked.Exchange(ref _owner, null);
        if (owner is not null) Array.ForEach(_segments, segment => ((IDisposable)segment).Dispose());
        return owner;
    }
}
