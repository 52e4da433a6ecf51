using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.Procedures;
using Pinyon.Store;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// A view of copies of entries. It records which keys the commands change, and the keyspace events that are due once
/// the changes have been committed.
/// </summary>
internal sealed class SnapshotView : IProcedureView, IKeyspaceObserver
{
    private readonly Dictionary<CacheKey, KeySnapshot> _keys;
    private readonly EntryAttributes _defaults;
    private readonly long _maxCopiedBytes;
    private readonly GroupAnalyzer _analyzer;

    /// <summary>The range that <see cref="TryRead"/> has returned last, which is stored without a copy.</summary>
    private ReadOnlyMemory<byte> _lastRead;

    /// <summary>Creates a view of <paramref name="keys"/> with the limits and defaults of the local group.</summary>
    public SnapshotView(CacheGroup group, IEnumerable<KeySnapshot> keys, long now, long maxCopiedBytes)
    {
        _analyzer = group.Api.Analyzer;
        _maxCopiedBytes = maxCopiedBytes;
        _keys = keys.ToDictionary(static snapshot => snapshot.Key);
        GroupName = group.Name;
        Now = now;
        MaxValueLength = group.Api.MaxValueLength;
        MaxResultLength = group.Api.MaxResultLength;
        _defaults = group.Api.CreateAttributes(now);
    }

    public string GroupName { get; }

    /// <summary>Unlimited unless it is set. The view of an interrupted attempt must be discarded.</summary>
    public WorkMeter Meter { get; init; } = WorkMeter.CreateUnlimited();

    public long Now { get; }

    public int MaxValueLength { get; }

    public int MaxResultLength { get; }

    public IEnumerable<KeySnapshot> Snapshots => _keys.Values;

    public List<(KeyspaceEvent Event, byte[] Key)> Events { get; } = [];

    /// <summary>The length that <see cref="MayCopy"/> has refused, or 0.</summary>
    public long RefusedBytes { get; private set; }

    public bool MayCopy(long bytes)
    {
        long neededBytes = Math.Min(bytes, MaxResultLength);
        RefusedBytes = neededBytes > _maxCopiedBytes ? neededBytes : 0;
        return RefusedBytes == 0;
    }

    public BufferedView? CreateBuffer() => null;

    /// <inheritdoc cref="KeySnapshot.FullCount"/>
    public int? GetFullCount(ReadOnlySpan<byte> key) => Find(key).FullCount;

    public long GetLockTime(ReadOnlySpan<byte> key) => Find(key).LockTime ?? Now;

    public void SetLockTime(ReadOnlySpan<byte> key, long time) => Find(key).LockTime = time;

    public bool TryPeek(ReadOnlySpan<byte> key, out EntryMetadata entry)
    {
        EntryMetadata? found = Find(key).Entry;
        entry = found.GetValueOrDefault();
        return found is not null;
    }

    public bool TryTouch(ReadOnlySpan<byte> key, out EntryMetadata entry) => TryPeek(key, out entry);

    public bool TryRead(
        scoped ReadOnlySpan<byte> key,
        out EntryMetadata entry,
        out ReadOnlySpan<byte> value,
        long offset = 0,
        int maxLength = int.MaxValue)
    {
        _lastRead = GetRange(key, offset, maxLength);
        Meter.AddCopy(_lastRead.Length);
        value = _lastRead.Span;
        return TryPeek(key, out entry);
    }

    public bool TryCopy(ReadOnlySpan<byte> key, ulong version, long offset, Span<byte> destination)
    {
        ReadOnlySpan<byte> range = GetRange(key, offset, destination.Length).Span;
        if (range.Length < destination.Length)
        {
            throw new CacheException(CacheFailure.InvalidReply, "The key's owner sent an incomplete value.");
        }

        Meter.AddCopy(range.Length);
        range.CopyTo(destination);
        return true;
    }

    // The key's owner does not know whether a snapshot is for a read, so this node counts it.
    public void CountRead(ReadOnlySpan<byte> key, bool isHit)
    {
        if (isHit) _analyzer.RecordCopyHit(key);
        else _analyzer.RecordMiss(new EntryKey(key), MissCause.NoRecord);
    }

    public EntryAttributes CreateAttributes() => _defaults;

    public WriteStatus Set(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in EntryAttributes attributes) =>
        Store(Find(key), value == _lastRead.Span ? _lastRead : ByteArrays.Copy(value), attributes);

    public WriteStatus WriteRange(ReadOnlySpan<byte> key, long offset, ReadOnlySpan<byte> bytes)
    {
        KeySnapshot snapshot = Find(key);
        long length = Math.Max(snapshot.Value.Length, offset + bytes.Length);
        if (length > MaxResultLength) return WriteStatus.TooLarge;

        byte[] value = ByteArrays.Copy(snapshot.Value.Span, (int)length);
        bytes.CopyTo(value.AsSpan((int)offset));
        return Store(snapshot, value, snapshot.Entry?.Attributes ?? _defaults);
    }

    public WriteStatus Patch(ReadOnlySpan<byte> key, ulong version, ValuePatch patch)
    {
        KeySnapshot snapshot = Find(key);
        if (snapshot.Entry is not { } entry || entry.Version != version) return WriteStatus.NotFound;
        if (patch.Length > MaxResultLength) return WriteStatus.TooLarge;

        byte[] value = ByteArrays.Copy(snapshot.Value.Span, patch.Length);
        patch.ApplyTo(value);
        return Store(snapshot, value, entry.Attributes);
    }

    public WriteStatus SetExpiration(ReadOnlySpan<byte> key, long expiresAt, long timeToIdle)
    {
        KeySnapshot snapshot = Find(key);
        if (snapshot.Entry is not { } entry) return WriteStatus.NotFound;

        EntryAttributes attributes = entry.Attributes with { ExpiresAt = expiresAt, TimeToIdle = timeToIdle };
        snapshot.Entry = entry with { Attributes = attributes };
        if (snapshot.Change is SnapshotChange.None) snapshot.Change = SnapshotChange.Expiration;
        return WriteStatus.Stored;
    }

    public bool Remove(ReadOnlySpan<byte> key)
    {
        KeySnapshot snapshot = Find(key);
        bool existed = snapshot.Entry is not null;
        snapshot.Entry = null;
        snapshot.Value = default;
        snapshot.Change = SnapshotChange.Remove;
        return existed;
    }

    public ulong GetChangeStamp(ReadOnlySpan<byte> key) => Find(key).Stamp;

    public void OnEvent(string group, KeyspaceEvent keyspaceEvent, ReadOnlySpan<byte> key) =>
        Events.Add((keyspaceEvent, key.ToArray()));

    private WriteStatus Store(KeySnapshot snapshot, ReadOnlyMemory<byte> value, in EntryAttributes attributes)
    {
        if (value.Length > MaxValueLength) return WriteStatus.TooLarge;
        Meter.AddCopy(value.Length);
        snapshot.Entry = new EntryMetadata(value.Length, Version: 0, attributes);
        snapshot.Value = value;
        snapshot.Change = SnapshotChange.Set;
        return WriteStatus.Stored;
    }

    private ReadOnlyMemory<byte> GetRange(ReadOnlySpan<byte> key, long offset, int maxLength)
    {
        ReadOnlyMemory<byte> value = Find(key).Value;
        value = value[(int)Math.Min(offset, value.Length)..];
        return value[..Math.Min(maxLength, value.Length)];
    }

    private KeySnapshot Find(ReadOnlySpan<byte> key) => _keys[new CacheKey(key.ToArray())];
}
