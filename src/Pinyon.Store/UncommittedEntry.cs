using System.Buffers;
using System.Runtime.InteropServices;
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
    private readonly ValueMemory _value;
    private readonly uint _entry;
    private IValueOwner? _owner;

    internal UncommittedEntry(IValueOwner owner, scoped EntryKey key, uint entry, ValueMemory value)
    {
        _owner = owner;
        _key = key.Bytes.ToArray();
        _hash = key.Hash;
        _entry = entry;
        _value = value;
        Unwritten = value.Bytes;
    }

    /// <summary>The total length of the value, in bytes.</summary>
    public long Length => _value.Bytes.Length;

    /// <summary>
    /// The part of <see cref="Length"/> that is not written, so that the committed value can grow in place. It must be
    /// 0 for a value of up to 64 KB, and otherwise at most <see cref="MaxSpareBytes"/>.
    /// </summary>
    public int SpareBytes { get; set; }

    /// <summary>The number of value bytes that have been written so far.</summary>
    public long BytesWritten => Length - Unwritten.Length;

    /// <summary>The bytes that have been written so far.</summary>
    public ReadOnlySequence<byte> Written => _value.Bytes.Slice(0, BytesWritten);

    /// <summary>The writable memory for the rest of the value.</summary>
    public ReadOnlySequence<byte> Unwritten { get; private set; }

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
        return MemoryMarshal.AsMemory(Unwritten.First);
    }

    /// <summary>Records that the first <paramref name="count"/> bytes of <see cref="Unwritten"/> are written.</summary>
    public void Advance(int count)
    {
        _ = Owner;
        Unwritten = Unwritten.Slice(count);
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

    /// <inheritdoc cref="Append(ReadOnlySpan{byte})"/>
    public void Append(in ReadOnlySequence<byte> bytes)
    {
        foreach (ReadOnlyMemory<byte> segment in bytes) Append(segment.Span);
    }

    /// <summary>Replaces bytes that have already been written.</summary>
    public void Overwrite(int offset, scoped ReadOnlySpan<byte> bytes)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(offset, BytesWritten - bytes.Length);
        foreach (ReadOnlyMemory<byte> segment in _value.Bytes.Slice(offset, bytes.Length))
        {
            bytes[..segment.Length].CopyTo(MemoryMarshal.AsMemory(segment).Span);
            bytes = bytes[segment.Length..];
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
        _value.Dispose();
        return owner;
    }
}
