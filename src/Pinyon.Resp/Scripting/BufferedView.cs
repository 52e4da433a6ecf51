using Pinyon.Resp.Codec;
using Pinyon.Resp.Keyspaces;
using Pinyon.Store;
using Pinyon.Transactions;

namespace Pinyon.Resp.Scripting;

/// <summary>
/// A view that keeps its writes in memory until <see cref="Commit"/>, so that a script can be abandoned. It stores only
/// the changed ranges of a value. Exceeding <see cref="MaxBytes"/> throws <see cref="BufferLimitException"/>.
/// </summary>
internal sealed class BufferedView(ITransactionView view) : ITransactionView, IKeyspaceObserver
{
    /// <summary>The maximum total size of the buffered writes, and the maximum size of one read.</summary>
    public const int MaxBytes = 256 << 10;

    private const int BytesPerWrite = 128;

    private readonly List<Change> _changes = [];
    private readonly List<(KeyspaceEvent Event, byte[] Key)> _events = [];
    private long _bytes;

    public string GroupName => view.GroupName;

    public long Now => view.Now;

    public int MaxValueLength => view.MaxValueLength;

    public int MaxCollectionLength => view.MaxCollectionLength;

    public int MaxResultLength => view.MaxResultLength;

    public int MaxRewrittenLength => MaxBytes / 4;

    /// <summary>Applies the writes and reports the events. Returns an error text if a write was refused.</summary>
    public string? Commit(IKeyspaceObserver? observer)
    {
        // Remove keys last, so that a renamed key keeps its value if the new entry is refused.
        foreach (Change change in _changes)
        {
            if (change.Entry is not { } entry) continue;
            WriteStatus status = Apply(change, entry);
            if (status is WriteStatus.Stored or WriteStatus.NotFound) continue;
            return KeyspaceErrors.ForStatus(status, entry.Attributes.Type);
        }

        foreach (Change change in _changes)
        {
            if (change.Entry is null) view.Remove(change.Key);
        }

        foreach ((KeyspaceEvent keyspaceEvent, byte[] key) in _events) observer?.OnEvent(GroupName, keyspaceEvent, key);
        return null;
    }

    public bool MayCopy(long bytes) => true;

    public void CountRead(bool isHit) => view.CountRead(isHit);

    public EntryAttributes CreateAttributes() => view.CreateAttributes();

    public ulong GetChangeStamp(ReadOnlySpan<byte> key) => view.GetChangeStamp(key);

    public void OnEvent(string group, KeyspaceEvent keyspaceEvent, ReadOnlySpan<byte> key) =>
        _events.Add((keyspaceEvent, Retain(key)));

    public bool TryPeek(ReadOnlySpan<byte> key, out TransactionEntry entry) =>
        Find(key) is { } change ? TryGetEntry(change, out entry) : view.TryPeek(key, out entry);

    public bool TryTouch(ReadOnlySpan<byte> key, out TransactionEntry entry) =>
        Find(key) is { } change ? TryGetEntry(change, out entry) : view.TryTouch(key, out entry);

    public bool TryRead(
        scoped ReadOnlySpan<byte> key,
        out TransactionEntry entry,
        out ReadOnlySpan<byte> value,
        long offset = 0,
        int maxLength = int.MaxValue)
    {
        value = default;
        while (TryTouch(key, out entry))
        {
            long length = Math.Clamp(entry.Length - offset, 0, maxLength);
            byte[] range = length <= MaxBytes ? new byte[length] : throw new BufferLimitException();
            if (!TryCopy(key, entry.Version, offset, range)) continue;
            value = range;
            return true;
        }

        return false;
    }

    public bool TryCopy(ReadOnlySpan<byte> key, ulong version, long offset, Span<byte> destination)
    {
        if (Find(key) is not { } change) return view.TryCopy(key, version, offset, destination);
        int storedBytes = (int)Math.Clamp(change.StoredLength - offset, 0, destination.Length);
        if (storedBytes > 0 && !view.TryCopy(key, version, offset, destination[..storedBytes]))
        {
            change.Entry = null; // The entry has been evicted.
            return false;
        }

        destination[storedBytes..].Clear();
        foreach ((int start, ReadOnlyMemory<byte> bytes) in change.Ranges)
        {
            long from = Math.Max(start, offset);
            long length = Math.Min(start + bytes.Length, offset + destination.Length) - from;
            if (length <= 0) continue;
            bytes.Span.Slice((int)(from - start), (int)length).CopyTo(destination[(int)(from - offset)..]);
        }

        return true;
    }

    public WriteStatus Set(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in EntryAttributes attributes)
    {
        if (value.Length > MaxValueLength) return WriteStatus.TooLarge;
        Change change = GetChange(key);
        change.Entry = new TransactionEntry(value.Length, Version: 0, attributes);
        change.StoredLength = 0;
        change.Ranges.Clear();
        change.Ranges.Add((0, Retain(value)));
        return WriteStatus.Stored;
    }

    public WriteStatus WriteRange(ReadOnlySpan<byte> key, long offset, ReadOnlySpan<byte> bytes)
    {
        if (offset + bytes.Length > MaxValueLength) return WriteStatus.TooLarge;
        if (!TryPeek(key, out TransactionEntry entry)) Set(key, default, CreateAttributes());
        Change change = GetChange(key);
        Resize(change, (int)Math.Max(entry.Length, offset + bytes.Length));
        change.Ranges.Add(((int)offset, Retain(bytes)));
        return WriteStatus.Stored;
    }

    public WriteStatus Patch(ReadOnlySpan<byte> key, ulong version, ValuePatch patch)
    {
        if (patch.Length > MaxCollectionLength) return WriteStatus.TooLarge;
        Change change = GetChange(key);
        if (change.Entry?.Version != version) return WriteStatus.NotFound;
        Resize(change, patch.Length);
        PatchRanges ranges = patch.Ranges;
        while (ranges.TryRead(out int offset, out ReadOnlySpan<byte> bytes)) change.Ranges.Add((offset, Retain(bytes)));
        return WriteStatus.Stored;
    }

    public WriteStatus SetExpiration(ReadOnlySpan<byte> key, long expiresAt, long timeToIdle)
    {
        Change change = GetChange(key);
        if (change.Entry is not { } entry) return WriteStatus.NotFound;
        EntryAttributes attributes = entry.Attributes with { ExpiresAt = expiresAt, TimeToIdle = timeToIdle };
        change.Entry = entry with { Attributes = attributes };
        change.HasNewExpiration = true;
        return WriteStatus.Stored;
    }

    public bool Remove(ReadOnlySpan<byte> key)
    {
        Change change = GetChange(key);
        bool existed = change.Entry is not null;
        change.Entry = null;
        return existed;
    }

    private static bool TryGetEntry(Change change, out TransactionEntry entry)
    {
        entry = change.Entry.GetValueOrDefault();
        return change.Entry is not null;
    }

    // A value that shrinks and then grows is padded with zeros, and not with its earlier bytes.
    private void Resize(Change change, int length)
    {
        if (change.Entry is not { } entry) throw new BufferLimitException();

        // A stored value grows within the store, but Apply builds a replaced value on the heap.
        if (entry.Version == 0 || length < entry.Length) Charge(Math.Abs(length - entry.Length));
        if (length < entry.Length) change.Ranges.Add((length, new byte[entry.Length - length]));
        change.Entry = entry with { Length = length };
    }

    private WriteStatus Apply(Change change, in TransactionEntry entry)
    {
        int length = (int)entry.Length;
        if (entry.Version == 0)
        {
            byte[] value = new byte[length];
            TryCopy(change.Key, version: 0, offset: 0, value);
            return view.Set(change.Key, value, entry.Attributes);
        }

        WriteStatus status = WriteStatus.Stored;
        if (change.Ranges.Count > 0 || length != change.StoredLength)
        {
            var patch = new ValuePatch();
            patch.Reset(length);
            foreach ((int start, ReadOnlyMemory<byte> bytes) in change.Ranges)
            {
                if (start < length) patch.Add(start, bytes.Span[..Math.Min(bytes.Length, length - start)]);
            }

            status = view.Patch(change.Key, entry.Version, patch);
        }

        // The entry has been evicted. The lost change must not leave a stale value on a replica.
        if (status is WriteStatus.NotFound) view.Remove(change.Key);
        return status is WriteStatus.Stored && change.HasNewExpiration
            ? view.SetExpiration(change.Key, entry.Attributes.ExpiresAt, entry.Attributes.TimeToIdle)
            : status;
    }

    private Change? Find(ReadOnlySpan<byte> key)
    {
        foreach (Change change in _changes)
        {
            if (key.SequenceEqual(change.Key)) return change;
        }

        return null;
    }

    private Change GetChange(ReadOnlySpan<byte> key)
    {
        if (Find(key) is { } existing) return existing;
        var change = new Change(Retain(key));
        if (view.TryPeek(key, out TransactionEntry entry)) change.Entry = entry;
        change.StoredLength = entry.Length;
        _changes.Add(change);
        return change;
    }

    private byte[] Retain(ReadOnlySpan<byte> bytes)
    {
        Charge(BytesPerWrite + bytes.Length);
        return bytes.ToArray();
    }

    private void Charge(long bytes)
    {
        _bytes += bytes;
        if (_bytes > MaxBytes) throw new BufferLimitException();
    }

    /// <summary>A changed key. Its value is the start of the stored value, overwritten with the ranges.</summary>
    private sealed class Change(byte[] key)
    {
        public byte[] Key => key;

        /// <summary>The new metadata, or null if the key is removed. A replaced value has version 0.</summary>
        public TransactionEntry? Entry { get; set; }

        public long StoredLength { get; set; }

        public List<(int Start, ReadOnlyMemory<byte> Bytes)> Ranges { get; } = [];

        public bool HasNewExpiration { get; set; }
    }
}
