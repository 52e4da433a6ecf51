using Pinyon.Entries;
using Pinyon.Store;

namespace Pinyon.Procedures;

/// <summary>
/// A view that keeps its writes in memory until they are committed, so that a transaction can be abandoned. If its
/// memory is exhausted, it throws <see cref="WriteBufferFullException"/> and must not be used again.
/// </summary>
/// <param name="budget">The budget of large buffers, or null for a limit of <see cref="MaxUncountedBytes"/>.</param>
/// <param name="tryReserve">
/// Reserves a number of bytes for the transaction that owns the buffer. Null if the buffer lasts for one procedure, and
/// makes its own reservations in <paramref name="budget"/>.
/// </param>
internal sealed class BufferedView(MemoryBudget? budget, Func<long, bool>? tryReserve = null)
    : IProcedureView, IDisposable
{
    /// <summary>The size limit of a buffer that lasts for one call, and therefore needs no budget.</summary>
    public const int MaxUncountedBytes = 256 << 10;

    /// <summary>The memory of a written key or a deferred action, apart from the key and the value.</summary>
    private const int BytesPerObject = 256;

    private readonly Dictionary<ulong, BufferedWrite> _writes = [];
    private byte[] _readBuffer = [];
    private List<Action>? _deferred;
    private Action<long>? _reserve;
    private IProcedureView _store = null!;
    private bool _hasWrittenSinceAttach;
    private bool _hidesStore;
    private long _bytes;
    private long _reservedBytes;

    public IReadOnlyCollection<BufferedWrite> Writes => _writes.Values;

    public string GroupName => _store.GroupName;

    public WorkMeter Meter => _store.Meter;

    public long Now => _store.Now;

    public int MaxValueLength => _store.MaxValueLength;

    public int MaxCollectionLength => _store.MaxCollectionLength;

    public int MaxResultLength => _store.MaxResultLength;

    public int MaxRewrittenLength => Math.Min(MaxBytes / 4, MaxResultLength);

    /// <summary>The maximum total size of the buffered writes, and the maximum size of one read.</summary>
    private int MaxBytes => budget is null ? MaxUncountedBytes : int.MaxValue;

    /// <summary>
    /// Whether the buffer is discarded if its procedure is interrupted. Otherwise it outlives the procedure, so that a
    /// write seals the <see cref="Meter"/>.
    /// </summary>
    private bool IsDiscardable => tryReserve is null;

    /// <summary>Creates a buffer for one attempt of a procedure. Only on a worker can it grow large.</summary>
    /// <param name="view">The view to which the writes are committed.</param>
    /// <param name="budget">The budget of a buffer that exceeds <see cref="MaxUncountedBytes"/>.</param>
    public static BufferedView CreateFor(IProcedureView view, MemoryBudget? budget)
    {
        var buffer = new BufferedView(budget);
        buffer.Attach(view);
        return buffer;
    }

    /// <inheritdoc/>
    public BufferedView? CreateBuffer() => IsDiscardable ? null : CreateFor(this, budget);

    /// <summary>Creates a small buffer, which can be attached to one procedure after another.</summary>
    public static BufferedView CreateReusable() => new(budget: null);

    /// <summary>Sets the view of the store for the next procedure.</summary>
    public void Attach(IProcedureView store)
    {
        _store = store;
        _hasWrittenSinceAttach = false;
    }

    /// <summary>Empties a view that has no shared budget, so that another procedure can use it.</summary>
    public void Clear()
    {
        _writes.Clear();
        _deferred = null;
        _bytes = 0;
    }

    /// <summary>Discards the writes so far, and treats all stored entries as missing from now on.</summary>
    public void HideStore()
    {
        _writes.Clear();
        _hidesStore = true;
    }

    /// <summary>Returns the buffered state of a key, or null if the key has not been written.</summary>
    public BufferedWrite? Find(ReadOnlySpan<byte> key) =>
        _writes.Count == 0 ? null : _writes.GetValueOrDefault(new EntryKey(key).Hash);

    /// <summary>Runs an action, such as a notification about a key, after the commit.</summary>
    public void Defer(ReadOnlySpan<byte> key, Action<byte[]> action)
    {
        Reserve(BytesPerObject + key.Length);
        byte[] copy = key.ToArray();
        (_deferred ??= []).Add(() => action(copy));
    }

    /// <summary>Applies the writes to the attached view.</summary>
    /// <returns>False if the store lacks the memory for them. Nothing has then been written.</returns>
    /// <exception cref="CacheException">The store has refused a write despite the reservation.</exception>
    public bool TryCommitAtOnce()
    {
        if (_store is ProcedureContext context && !FitsIn(context.Store)) return false;

        // A transaction's buffer reserves these writes in the same budget, and would take them for another's.
        if (_store is BufferedView) Dispose();
        if (TryCommit(_store)) return true;

        throw new CacheException(
            CacheFailure.OutcomeUnknown, "The node ran out of memory, so only some keys may have been written.");
    }

    /// <summary>
    /// Applies the writes, whose reservation has just been released, to the store or to another buffer. Then passes on
    /// the deferred actions.
    /// </summary>
    /// <returns>False if the store has refused a write nevertheless.</returns>
    public bool TryCommit(IProcedureView target)
    {
        AddCommitCost(target.Meter);
        (target as ProcedureContext)?.HasReservedMemory = true;

        // Remove keys last, so that a renamed key keeps its value if the new entry is refused.
        foreach (BufferedWrite write in _writes.Values)
        {
            if (write.Entry is not null && write.ApplyTo(target) is not WriteStatus.Stored) return false;
            if (write.LockTime is { } time) target.SetLockTime(write.Key.Bytes.Span, time);
        }

        foreach (BufferedWrite write in _writes.Values)
        {
            if (write.Entry is null) CommitRemoval(write, target);
        }

        if (target is BufferedView outer) _deferred?.ForEach(action => outer.Defer(key: [], _ => action()));
        else _deferred?.ForEach(static action => action());
        return true;
    }

    /// <summary>Counts the work of all writes in advance, because only the first write can be interrupted.</summary>
    public void AddCommitCost(WorkMeter meter)
    {
        meter.AddCopy(_bytes);
        foreach (BufferedWrite write in _writes.Values) write.AddCommitCost(meter);
    }

    public void Dispose()
    {
        if (_reservedBytes > 0) budget!.Release(_reservedBytes);
        _reservedBytes = 0;
    }

    public bool MayCopy(long bytes) => _hasWrittenSinceAttach || _store.MayCopy(bytes);

    public long GetLockTime(ReadOnlySpan<byte> key) => Find(key)?.LockTime ?? _store.GetLockTime(key);

    public void SetLockTime(ReadOnlySpan<byte> key, long time) => Find(key)?.LockTime = time;

    public bool IsStored(ReadOnlySpan<byte> key) => TryPeekStored(key, out _);

    public void CountRead(ReadOnlySpan<byte> key, bool isHit) => _store.CountRead(key, isHit);

    public EntryAttributes CreateAttributes() => _store.CreateAttributes();

    public ulong GetChangeStamp(ReadOnlySpan<byte> key) => _store.GetChangeStamp(key);

    public bool TryPeek(ReadOnlySpan<byte> key, out EntryMetadata entry) =>
        Find(key) is { } write ? TryGetEntry(write, out entry) : TryPeekStored(key, out entry);

    public bool TryTouch(ReadOnlySpan<byte> key, out EntryMetadata entry) =>
        Find(key) is null && !_hidesStore ? _store.TryTouch(key, out entry) : TryPeek(key, out entry);

    public bool TryRead(
        scoped ReadOnlySpan<byte> key,
        out EntryMetadata entry,
        out ReadOnlySpan<byte> value,
        long offset = 0,
        int maxLength = int.MaxValue)
    {
        // Reading one byte too many shows whether the range exceeds the limit.
        int limit = Math.Min(MaxBytes, MaxResultLength);
        if (limit < MaxResultLength && Find(key) is null && !_hidesStore)
        {
            bool exists = _store.TryRead(key, out entry, out value, offset, Math.Min(maxLength, limit + 1));
            return value.Length <= limit ? exists : throw new WriteBufferFullException();
        }

        value = default;
        while (TryTouch(key, out entry))
        {
            long length = Math.Clamp(entry.Length - offset, 0, maxLength);
            if (length > limit) throw new WriteBufferFullException();
            Meter.AddCopy(length);
            Span<byte> range = GetReadBuffer((int)length);
            if (!TryCopy(key, entry.Version, offset, range)) continue;
            value = range;
            return true;
        }

        return false;
    }

    public bool TryCopy(ReadOnlySpan<byte> key, ulong version, long offset, Span<byte> destination)
    {
        if (Find(key) is not { } write) return _store.TryCopy(key, version, offset, destination);
        Meter.AddCopy(destination.Length);
        return write.TryCopy(_store, offset, destination);
    }

    public WriteStatus Set(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in EntryAttributes attributes)
    {
        if (value.Length > MaxValueLength) return WriteStatus.TooLarge;
        Meter.AddCopy(value.Length);

        // The tags may be a part of the message that carried the call.
        GetOrAdd(key).Replace(value, attributes with { Tags = attributes.Tags.ToArray() });
        return WriteStatus.Stored;
    }

    public WriteStatus WriteRange(ReadOnlySpan<byte> key, long offset, ReadOnlySpan<byte> bytes)
    {
        if (offset + bytes.Length > MaxValueLength) return WriteStatus.TooLarge;
        Meter.AddCopy(bytes.Length);
        BufferedWrite write = GetOrAdd(key);
        while (true)
        {
            if (write.Entry is null) write.Replace(value: default, CreateAttributes());
            int length = (int)Math.Max(write.Entry!.Value.Length, offset + bytes.Length);
            if (write.TryPatch(_store, length, new PatchRanges((int)offset, bytes))) return WriteStatus.Stored;
        }
    }

    public WriteStatus Patch(ReadOnlySpan<byte> key, ulong version, ValuePatch patch)
    {
        if (patch.Length > MaxCollectionLength) return WriteStatus.TooLarge;
        BufferedWrite write = GetOrAdd(key);
        bool isPatched = write.Entry?.Version == version && write.TryPatch(_store, patch.Length, patch.Ranges);
        return isPatched ? WriteStatus.Stored : WriteStatus.NotFound;
    }

    public WriteStatus SetExpiration(ReadOnlySpan<byte> key, long expiresAt, long timeToIdle)
    {
        BufferedWrite write = GetOrAdd(key);
        if (write.Entry is not { } entry) return WriteStatus.NotFound;
        EntryAttributes attributes = entry.Attributes with { ExpiresAt = expiresAt, TimeToIdle = timeToIdle };
        write.Entry = entry with { Attributes = attributes };
        write.HasNewExpiration = true;
        return WriteStatus.Stored;
    }

    public bool Remove(ReadOnlySpan<byte> key)
    {
        BufferedWrite write = GetOrAdd(key);
        bool existed = write.Entry is not null;
        write.Entry = null;
        return existed;
    }

    // A key that was created and removed again counts as changed, although the store never has its value.
    private static void CommitRemoval(BufferedWrite write, IProcedureView target)
    {
        ReadOnlySpan<byte> key = write.Key.Bytes.Span;
        target.Remove(key);
        if (!write.WasSet) return;

        if (target is BufferedView outer) outer.GetOrAdd(key).WasSet = true;
        else if (target is ProcedureContext store) store.ChangeMissingKeyStamp(key);
    }

    private static bool TryGetEntry(BufferedWrite write, out EntryMetadata entry)
    {
        entry = write.Entry.GetValueOrDefault();
        return write.Entry is not null;
    }

    private Span<byte> GetReadBuffer(int length)
    {
        const int MaxRetainedLength = 8 << 10;
        if (length > MaxRetainedLength) return ByteArrays.Allocate(length);
        if (length > _readBuffer.Length) _readBuffer = new byte[length];
        return _readBuffer.AsSpan(0, length);
    }

    private bool TryPeekStored(ReadOnlySpan<byte> key, out EntryMetadata entry)
    {
        entry = default;
        return !_hidesStore && _store.TryPeek(key, out entry);
    }

    // Keys are told apart by a 64-bit hash with a secret seed, as in the near cache's TrackingTable.
    private BufferedWrite GetOrAdd(ReadOnlySpan<byte> key)
    {
        _hasWrittenSinceAttach = true;
        if (!IsDiscardable) Meter.Seal();
        if (Find(key) is { } existing) return existing;

        Reserve(BytesPerObject + key.Length);
        EntryMetadata? stored = TryPeekStored(key, out EntryMetadata entry) ? entry : null;
        var write = new BufferedWrite(new CacheKey(key.ToArray()), stored, _reserve ??= Reserve);
        _writes.Add(write.Key.Hash, write);
        return write;
    }

    private bool FitsIn(EntryStore store)
    {
        var reservation = new StoreReservation(store);
        bool fits = true;
        foreach (BufferedWrite write in _writes.Values) fits = fits && reservation.Add(write) is WriteStatus.Stored;
        reservation.Release();
        return fits;
    }

    private void Reserve(long bytes)
    {
        _bytes += bytes;
        if (_bytes > MaxBytes || tryReserve?.Invoke(bytes) is false) throw new WriteBufferFullException();
        if (!IsDiscardable || budget is null || _bytes <= MaxUncountedBytes) return;

        // The buffer lasts only for one procedure, which cannot wait, so it may overdraw the budget.
        Meter.EndSlice();
        if (!budget.TryReserveUpTo(bytes, 2 * budget.MaxBytes)) throw new WriteBufferFullException();
        _reservedBytes += bytes;
    }
}
