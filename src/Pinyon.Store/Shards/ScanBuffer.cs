using System.Runtime.InteropServices;
using Pinyon.Store.Entries;
using Pinyon.Store.Index;

namespace Pinyon.Store.Shards;

/// <summary>
/// Buffers the keys and metadata of one bucket group during a scan, so that the scan's sink can be called after the
/// shard's lock is released.
/// </summary>
internal sealed class ScanBuffer
{
    // A scan processes one bucket group of the index (at most about 90 entries) at a time. Under the shard's lock, it
    // filters the entries and copies the keys and metadata of the matching ones into this object's buffers. A rejected
    // entry therefore costs only one filter call. The store reuses the buffers for the next scan, so nothing is
    // allocated once they are large enough. A value is copied only when the scan's sink requests it, which takes the
    // lock again.
    private const int InitialKeyBufferBytes = 4 << 10;
    private const int MaxRetainedKeyBufferBytes = 64 << 10;

    private readonly ScanRecord[] _records = new ScanRecord[BucketGroup.MaxEntries];
    private byte[] _keys = new byte[InitialKeyBufferBytes];
    private byte[] _value = [];
    private int _keyBytes;
    private Shard? _shard;

    /// <summary>The number of buffered entries, all of which matched the scan's filter.</summary>
    public int Count { get; private set; }

    /// <summary>Clears the buffer before a bucket group of <paramref name="shard"/> is scanned.</summary>
    public void Begin(Shard shard)
    {
        _shard = shard;
        _keyBytes = 0;
        Count = 0;
    }

    /// <summary>
    /// Finishes a scan call: releases the reference to the shard, and shrinks the key buffer if it has grown unusually
    /// large.
    /// </summary>
    public void End()
    {
        _shard = null;
        if (_keys.Length > MaxRetainedKeyBufferBytes) _keys = new byte[InitialKeyBufferBytes];
    }

    /// <summary>
    /// Applies the scan's filter to an entry and, if the entry matches, buffers its key and metadata. The caller must
    /// hold the shard's lock.
    /// </summary>
    public void AddIfMatches<TFilter>(EntryMemory memory, uint entry, ref TFilter filter)
        where TFilter : IEntryFilter, allows ref struct
    {
        EntryShape shape = memory.ReadShape(entry);
        EntryInfo info = memory.ReadInfo(entry, shape);
        var payload = new PayloadReader(memory, entry, in shape);
        ReadOnlySpan<byte> key = payload.ReadNext(shape.KeyLength);
        bool isSegmented = key.Length < shape.KeyLength; // True if the key is so long that it continues in a segment.
        if (isSegmented) key = CopyKey(memory, entry, in shape);
        uint consumerMask = filter.GetConsumerMask(key, in info);
        if (consumerMask == 0) return;

        if (!isSegmented) key.CopyTo(GetKeyBuffer(key.Length));
        _records[Count++] = new(_keyBytes, shape.KeyLength, consumerMask, info);
        _keyBytes += shape.KeyLength;
    }

    /// <summary>Passes each buffered entry to the scan's sink. The caller must not hold the shard's lock.</summary>
    public void Visit<TSink>(long now, ref TSink sink)
        where TSink : IScanSink, allows ref struct
    {
        foreach (ScanRecord record in _records.AsSpan(0, Count))
        {
            ReadOnlySpan<byte> key = _keys.AsSpan(record.KeyStart, record.KeyLength);
            EntryInfo info = record.Info;
            var entry = new VisitedEntry(this, key, in info, record.ConsumerMask, now);
            sink.Visit(in entry);
        }
    }

    /// <summary>Copies the first bytes of a key's current value, or returns false if the key has no entry.</summary>
    public bool TryCopyStart(
        scoped EntryKey key, long now, int maxBytes, out ReadOnlySpan<byte> start, out EntryInfo info)
    {
        if (_value.Length < maxBytes) _value = ByteArrays.Allocate(maxBytes);
        bool isCopied = _shard!.TryCopyStart(key, now, _value.AsSpan(0, maxBytes), out info);
        start = isCopied ? _value.AsSpan(0, (int)Math.Min(info.Length, maxBytes)) : [];
        return isCopied;
    }

    private ReadOnlySpan<byte> CopyKey(EntryMemory memory, uint entry, scoped in EntryShape shape)
    {
        Span<byte> key = GetKeyBuffer(shape.KeyLength);
        _ = new PayloadReader(memory, entry, in shape).TryCopyTo(key);
        return key;
    }

    private Span<byte> GetKeyBuffer(int length)
    {
        int needed = _keyBytes + length;
        if (_keys.Length < needed) _keys = ByteArrays.Copy(_keys, Math.Max(2 * _keys.Length, needed));
        return _keys.AsSpan(_keyBytes, length);
    }
}

/// <summary>
/// The data that a <see cref="ScanBuffer"/> captures for one entry under the shard's lock, and later passes to the
/// scan's sink.
/// </summary>
/// <param name="KeyStart">The offset of the entry's key in the scan's key buffer.</param>
/// <param name="KeyLength">The length of the key, in bytes.</param>
/// <param name="ConsumerMask">The filter's result: one bit for each scan consumer that wants the entry.</param>
/// <param name="Info">The entry's metadata at the time it was scanned.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ScanRecord(int KeyStart, int KeyLength, uint ConsumerMask, EntryInfo Info);
