using System.Runtime.CompilerServices;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Store;

namespace Pinyon.Procedures;

/// <summary>
/// The context of a procedure that runs on declared keys in this node's store. It holds locks from
/// <see cref="TryBegin"/> until it is disposed, so use it on one thread, and do not await meanwhile.
/// </summary>
/// <example>
/// <code>
/// using ProcedureContext context = group.Api.CreateProcedureContext(ProcedureKind.Update);
/// context.Declare(key);
/// if (context.TryBegin()) context.WriteRange(key, offset, bytes);
/// </code>
/// </example>
internal sealed class ProcedureContext : IProcedureView, IDisposable
{
    // Writes go straight to the store. The key locks (see KeyLockTable) exclude other writers, and hide the
    // intermediate states from readers. A write still checks the stored version, because eviction can remove an entry
    // without the lock. A procedure on a worker has a WorkerKeyScope instead of those locks.
    //
    // All writes get the version that was issued when the procedure began, or the next higher one that the key
    // allows. A process that freezes in the middle of a procedure therefore cannot overwrite the writes that a
    // fallback node accepts meanwhile.

    /// <summary>The number of keys up to which <see cref="TryUse"/> adds keys.</summary>
    private const int MaxExtendedKeys = 256;

    private const int MaxRetainedBufferLength = PeerResult.MaxInlineValueLength;

    /// <summary>The stored bytes that a lookup copies, so that reading a small value takes a single step.</summary>
    private const int StartLength = EntryPrefix.MaxLength;

    [ThreadStatic]
    private static ProcedureContext? _unused;

    private readonly DeclaredKeySet _keys = new();
    private readonly byte[] _startBuffer = new byte[StartLength];
    private readonly WorkMeter _inlineMeter = new();
    private WorkMeter? _workerMeter;
    private ProcedureRunner? _host;
    private byte[] _readBuffer = [];
    private bool _isOpen;
    private bool _hasRefusedKey;

    private ProcedureContext()
    {
    }

    public bool IsReadOnly => Kind is ProcedureKind.ReadOnly;

    public ProcedureKind Kind { get; private set; }

    /// <summary>Whether <see cref="TryBegin"/> has begun the procedure, which then cannot await replicas.</summary>
    public bool IsSynchronous { get; private set; }

    /// <inheritdoc/>
    public WorkMeter Meter => _workerMeter ?? _inlineMeter;

    /// <summary>Replaces the locks of the keys' stripes if the procedure runs on a worker. Otherwise null.</summary>
    public WorkerKeyScope? WorkerScope { get; private set; }

    /// <summary>The sequence that has admitted the keys, or null if the procedure has not had to wait.</summary>
    public WriteSequence? Sequence { get; set; }

    /// <summary>The version of the procedure's writes, or 0 if it is read-only.</summary>
    public ulong Version { get; private set; }

    /// <summary>The highest version among the keys that a read-only procedure has looked up, or 0.</summary>
    public ulong ReadVersion { get; private set; }

    /// <summary>The write deadline, as a clock value.</summary>
    public ulong NotAfter { get; set; }

    /// <inheritdoc cref="ProcedureRunner.Store"/>
    public EntryStore Store => Host.Store;

    /// <summary>Whether the store can refuse a write because it may not evict other entries.</summary>
    public bool CanRunOutOfMemory => !Store.IsEvictable(expiresAt: 0, timeToIdle: 0);

    /// <inheritdoc cref="PeerProcedure.MaxCopiedBytes"/>
    public int MaxCopiedBytes { get; set; }

    /// <inheritdoc cref="WriteOptions.IsReserved"/>
    public bool HasReservedMemory { get; set; }

    /// <summary>The length that <see cref="IProcedureView.MayCopy"/> has refused, or 0.</summary>
    public int RefusedBytes { get; private set; }

    /// <summary>The declared keys, each with the procedure's last write to it.</summary>
    public Span<DeclaredKey> Keys => _keys.All;

    /// <inheritdoc cref="DeclaredKeySet.StripeMask"/>
    public ulong StripeMask => _keys.StripeMask;

    /// <inheritdoc/>
    public string GroupName => Host.GroupName;

    /// <inheritdoc/>
    public long Now { get; private set; }

    /// <inheritdoc/>
    public int MaxValueLength => Entries.MaxValueLength;

    /// <inheritdoc/>
    public int MaxCollectionLength => Entries.MaxCollectionLength;

    /// <inheritdoc/>
    public int MaxResultLength => Host.MaxResultLength;

    private ProcedureRunner Host => _host!;

    private EntryEditor Entries => Host.Entries;

    /// <summary>Returns a context without keys. Reuses this thread's previous context if possible.</summary>
    public static ProcedureContext Create(ProcedureRunner host, ProcedureKind kind)
    {
        ProcedureContext context = _unused ?? new ProcedureContext();
        _unused = null;
        Invariant.Assert(context._host is null, "A reused context has been disposed.");
        context._host = host;
        context.Kind = kind;
        context.MaxCopiedBytes = int.MaxValue;
        context.RefusedBytes = 0;
        context.ReadVersion = 0;
        context.Sequence = null;
        context.NotAfter = ulong.MaxValue;
        context.HasReservedMemory = false;
        context._inlineMeter.Reset();
        return context;
    }

    /// <summary>Declares a key that the procedure may use, and copies its bytes.</summary>
    public void Declare(EntryKey key) => DeclareSlotted(_keys.Copy(key, Host.SlotMapping));

    /// <inheritdoc cref="Declare(EntryKey)"/>
    public void Declare(ReadOnlySpan<byte> key) => Declare(new EntryKey(key));

    /// <summary>Declares a key that the procedure may use, without copying its bytes.</summary>
    public void Declare(in CacheKey key) => DeclareSlotted(key.WithSlot(Host.SlotMapping));

    /// <summary>Prefetches the entries of the declared keys into the CPU cache.</summary>
    public void Prefetch()
    {
        Span<ulong> hashes = stackalloc ulong[EntryStore.PrefetchCount];
        for (int start = 0; start < Keys.Length; start += hashes.Length)
        {
            int count = Math.Min(hashes.Length, Keys.Length - start);
            for (int i = 0; i < count; i++) hashes[i] = Keys[start + i].Key.Hash;
            Store.Prefetch(hashes[..count]);
        }
    }

    /// <inheritdoc/>
    public BufferedView CreateBuffer() => BufferedView.CreateFor(this, Host.BufferBudget);

    /// <summary>Prepares the context for a procedure that runs on a worker.</summary>
    public void MoveToWorker(WorkMeter meter, WorkerKeyScope scope)
    {
        _workerMeter = meter;
        WorkerScope = scope;
    }

    /// <summary>Locks the declared keys, if the procedure can complete on this node without waiting.</summary>
    /// <returns>
    /// False if another member owns a key, or a replica or a near cache must be awaited. Route the procedure instead,
    /// and do the same if it throws a <see cref="WorkInterruptedException"/>.
    /// </returns>
    public bool TryBegin()
    {
        IsSynchronous = Host.TryBegin(this);
        return IsSynchronous;
    }

    /// <summary>Lets an open procedure that has not written yet use a key that it may not have declared.</summary>
    /// <returns>False if the key has another owner or needs a wait. The procedure must then write nothing.</returns>
    public bool TryUse(ReadOnlySpan<byte> key)
    {
        // A refused key can stay in the set, because its stripe has been locked.
        if (_keys.Contains(key)) return !_hasRefusedKey;
        if (Keys.Length >= MaxExtendedKeys || WorkerScope is not null) return false;

        // Replication can outlast the procedure, and with it the buffer of the key set.
        CacheKey copy = IsSynchronous ? _keys.Copy(new EntryKey(key), Host.SlotMapping) : new CacheKey(key.ToArray());
        _hasRefusedKey |= !Host.TryExtend(this, copy.WithSlot(Host.SlotMapping));
        return !_hasRefusedKey;
    }

    /// <summary>Adds a key that the host has locked after the procedure began.</summary>
    public void AddLocked(in CacheKey key) => _keys.Add(key);

    /// <summary>Enables reads and writes. The host calls this method after it has locked the keys.</summary>
    /// <param name="now">The value of <see cref="Now"/>.</param>
    /// <param name="version">The version for the procedure's writes.</param>
    public void Open(long now, ulong version)
    {
        Now = now;
        Version = version;
        _isOpen = true;
    }

    /// <inheritdoc/>
    public long GetLockTime(ReadOnlySpan<byte> key) => GetKey(key).LockTime ?? Now;

    /// <inheritdoc/>
    public void SetLockTime(ReadOnlySpan<byte> key, long time) => GetKey(key).LockTime = time;

    /// <inheritdoc/>
    public bool MayCopy(long bytes)
    {
        int neededBytes = (int)Math.Min(bytes, MaxResultLength);
        RefusedBytes = neededBytes > MaxCopiedBytes && !HasWritten() ? neededBytes : 0;
        return RefusedBytes == 0;
    }

    /// <inheritdoc/>
    [SkipLocalsInit]
    public bool TryPeek(ReadOnlySpan<byte> key, out EntryMetadata entry)
    {
        ref DeclaredKey declared = ref GetKey(key);
        var buffer = new EntryBuffer(stackalloc byte[EntryPrefix.MaxLength]);
        Entries.Reader.Peek(declared.Key, ref buffer, out EntryHeader header);
        return TryConvert(declared, header, buffer, out entry);
    }

    /// <inheritdoc/>
    [SkipLocalsInit]
    public bool TryTouch(ReadOnlySpan<byte> key, out EntryMetadata entry)
    {
        var buffer = new EntryBuffer(stackalloc byte[EntryPrefix.MaxLength]);
        return TryLocate(ref GetKey(key), ref buffer, out entry);
    }

    /// <inheritdoc/>
    public bool TryRead(
        scoped ReadOnlySpan<byte> key,
        out EntryMetadata entry,
        out ReadOnlySpan<byte> value,
        long offset = 0,
        int maxLength = int.MaxValue)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(offset);
        ref DeclaredKey declared = ref GetKey(key);
        var buffer = new EntryBuffer(_startBuffer);
        while (TryLocate(ref declared, ref buffer, out entry))
        {
            int prefixLength = declared.Located.PrefixLength;
            value = buffer.Stored[prefixLength..];
            int length = (int)Math.Clamp(entry.Length - offset, 0, maxLength);
            if (length == 0 || offset + length <= value.Length)
            {
                value = value.Slice(length == 0 ? 0 : (int)offset, length);
                return true;
            }

            Meter.AddCopy(length);
            Span<byte> range = GetReadBuffer(length);
            if (!Entries.Reader.TryReadRange(declared.Key, entry.Version, prefixLength + offset, range)) continue;
            value = range;
            return true;
        }

        value = default;
        return false;
    }

    /// <summary>Copies an entry into a caller's buffer, and counts as an access.</summary>
    public void Read(scoped ReadOnlySpan<byte> key, ref EntryBuffer buffer, out EntryHeader entry)
    {
        Entries.Reader.ReadLocked(GetKey(key).Key, Now, ref buffer, out entry);
        Meter.AddCopy(buffer.Stored.Length);
    }

    /// <inheritdoc/>
    public bool TryCopy(ReadOnlySpan<byte> key, ulong version, long offset, Span<byte> destination)
    {
        if (destination.IsEmpty) return true;
        ref DeclaredKey declared = ref GetKey(key);
        if (version == 0) return false;
        Meter.AddCopy(destination.Length);
        if (declared.Located.Version != version)
        {
            EntryHeader entry = Entries.Reader.Peek(declared.Key);
            if (entry.VisibleVersion != version) return false;
            declared.Located = (version, entry.PrefixLength);
        }

        return Entries.Reader.TryReadRange(declared.Key, version, declared.Located.PrefixLength + offset, destination);
    }

    /// <inheritdoc/>
    public void CountRead(ReadOnlySpan<byte> key, bool isHit)
    {
        KeySpan declared = GetKey(key).Key;
        if (isHit) Host.KeyReader.CountHit(declared, LookupOptions.Direct);
        else Host.KeyReader.CountMiss(declared, Entries.Reader.Peek(declared), LookupOptions.Direct);
    }

    /// <inheritdoc/>
    public EntryAttributes CreateAttributes() => Entries.CreateAttributes(Now);

    /// <inheritdoc/>
    public WriteStatus Set(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, in EntryAttributes attributes)
    {
        ref DeclaredKey declared = ref BeginWrite(key, value.Length);
        ulong conflictingVersion = 0;
        while (true)
        {
            var options = new WriteOptions(NextVersion(declared, conflictingVersion), When: Condition.IfNewer)
            {
                IsReserved = HasReservedMemory,
            };
            WriteResult result = Entries.Write(declared.Key, value, attributes, options);
            if (result.Status is not WriteStatus.ConditionFailed) return Record(ref declared, result.Status, options);
            conflictingVersion = result.CurrentVersion;
        }
    }

    /// <inheritdoc/>
    public WriteStatus Copy(ReadOnlySpan<byte> source, ReadOnlySpan<byte> target, in EntryAttributes attributes)
    {
        if (!TryTouch(source, out EntryMetadata entry)) return WriteStatus.NotFound;
        if (entry.Length > EntryEditor.MaxOrdinaryCopyLength) Meter.EndSlice(); // A shared thread must not wait.
        CacheKey sourceKey = GetKey(source).Key;
        ref DeclaredKey declared = ref BeginWrite(target, entry.Length);
        ulong conflictingVersion = 0;
        while (true)
        {
            EntryHeader value = Entries.Reader.Peek(sourceKey);
            if (value.VisibleVersion == 0) return WriteStatus.NotFound;
            var options = new WriteOptions(NextVersion(declared, conflictingVersion), When: Condition.IfNewer);
            WriteResult result = Entries.Copy(sourceKey, value, declared.Key, attributes, options, MaxResultLength);
            if (result.Status is not WriteStatus.ConditionFailed) return Record(ref declared, result.Status, options);
            conflictingVersion = result.CurrentVersion;
        }
    }

    /// <inheritdoc/>
    public WriteStatus WriteRange(ReadOnlySpan<byte> key, long offset, ReadOnlySpan<byte> bytes)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(offset);
        if (offset > MaxValueLength - bytes.Length) return WriteStatus.TooLarge;
        ref DeclaredKey declared = ref BeginWrite(key, GetCopiedBytes(key, offset + bytes.Length) + bytes.Length);
        while (true)
        {
            WriteOptions options = PrepareChange(declared, out EntryHeader old, out EntryAttributes attributes);
            if (old.VisibleVersion == 0) attributes = CreateAttributes();
            int length = Math.Max(old.VisibleVersion == 0 ? 0 : old.Length, (int)offset + bytes.Length);
            var range = new PatchRanges((int)offset, bytes);
            WriteStatus status = Entries.Patch(declared.Key, old, length, range, attributes, options, MaxResultLength);
            if (status is not WriteStatus.ConditionFailed) return Record(ref declared, status, options);
        }
    }

    /// <inheritdoc/>
    public WriteStatus Patch(ReadOnlySpan<byte> key, ulong version, ValuePatch patch)
    {
        ref DeclaredKey declared = ref BeginWrite(key, GetCopiedBytes(key, patch.Length) + patch.Ranges.EncodedLength);
        WriteOptions options = PrepareChange(declared, out EntryHeader old, out EntryAttributes attributes);
        if (version == 0 || old.VisibleVersion != version) return WriteStatus.NotFound;
        WriteStatus status =
            Entries.Patch(declared.Key, old, patch.Length, patch.Ranges, attributes, options, MaxResultLength);
        return status is WriteStatus.ConditionFailed ? WriteStatus.NotFound : Record(ref declared, status, options);
    }

    /// <inheritdoc/>
    public WriteStatus SetExpiration(ReadOnlySpan<byte> key, long expiresAt, long timeToIdle)
    {
        ref DeclaredKey declared = ref BeginWrite(key, copiedBytes: 0);
        while (true)
        {
            WriteOptions options = PrepareChange(declared, out EntryHeader old, out _);
            if (old.VisibleVersion == 0) return WriteStatus.NotFound;
            WriteStatus status = Entries.SetExpiration(
                declared.Key, old, options with { ExpiresAt = expiresAt, TimeToIdle = timeToIdle });
            if (status is not WriteStatus.ConditionFailed) return Record(ref declared, status, options);
        }
    }

    /// <inheritdoc/>
    public bool Remove(ReadOnlySpan<byte> key)
    {
        ref DeclaredKey declared = ref BeginWrite(key, copiedBytes: 0);
        while (true)
        {
            WriteOptions options = PrepareChange(declared, out EntryHeader old, out _);
            WriteStatus expected = old.Version == 0 ? WriteStatus.NotFound : WriteStatus.Removed;
            if (Entries.Remove(declared.Key, options) != expected) continue;
            Record(ref declared, WriteStatus.Removed, options);
            declared.HasChanged |= old.State is not EntryState.Absent;
            return old.VisibleVersion != 0;
        }
    }

    /// <inheritdoc/>
    public ulong GetChangeStamp(ReadOnlySpan<byte> key) => TryPeek(key, out EntryMetadata entry)
        ? entry.Version
        : Entries.MissingKeys.GetOrAdd(GetKey(key).Key.Hash, Host.Clock.Next());

    /// <summary>Makes <see cref="GetChangeStamp"/> return a new number for a key that is missing.</summary>
    public void ChangeMissingKeyStamp(ReadOnlySpan<byte> key) => Entries.MissingKeys.Remove(GetKey(key).Key.Hash);

    /// <summary>Ends the procedure, which makes its writes visible to other callers.</summary>
    public void Dispose()
    {
        if (_host is not { } host) return;
        _host = null;
        _isOpen = false;
        _hasRefusedKey = false;
        if (IsSynchronous)
        {
            IsSynchronous = false;
            host.End(this);
        }

        _workerMeter = null;
        WorkerScope = null;
        _keys.Clear();
        if (_readBuffer.Length > MaxRetainedBufferLength) _readBuffer = [];
        _unused = this;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryConvert(in DeclaredKey key, in EntryHeader header, in EntryBuffer buffer, out EntryMetadata entry)
    {
        bool exists = header.State is EntryState.Found;
        if (IsReadOnly)
        {
            ReadVersion = Math.Max(ReadVersion, exists ? header.Version : Entries.Reader.Removals.Get(key.Key.Hash));
        }

        // The usual case has its own assignment, which writes each field in place instead of copying two structs.
        if (!exists) entry = default;
        else if (header.PrefixLength > EntryPrefix.MinLength) entry = ConvertWithPrefix(header, buffer);
        else entry = new(header.Length, header.Version, EntryAttributes.Of(header));
        return exists;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static EntryMetadata ConvertWithPrefix(in EntryHeader header, in EntryBuffer buffer) =>
        new(header.Length, header.Version, EntryAttributes.Of(header, buffer));

    // Reads the start of an entry, and remembers where its value begins.
    private bool TryLocate(scoped ref DeclaredKey key, ref EntryBuffer buffer, out EntryMetadata entry)
    {
        Entries.Reader.ReadLocked(key.Key, Now, ref buffer, out EntryHeader header);
        key.Located = (header.VisibleVersion, header.PrefixLength);
        return TryConvert(key, header, buffer, out entry);
    }

    private static WriteStatus Record(ref DeclaredKey key, WriteStatus status, in WriteOptions options)
    {
        if (status is not (WriteStatus.Stored or WriteStatus.Removed)) return status;
        key.Version = options.Version;
        key.IsRemoved = status is WriteStatus.Removed;
        key.HasChanged |= status is WriteStatus.Stored;
        return status;
    }

    private void DeclareSlotted(in CacheKey key)
    {
        if (_isOpen) throw new InvalidOperationException("Declare all keys before the procedure begins.");
        _keys.Add(key);
    }

    private bool HasWritten()
    {
        foreach (ref DeclaredKey key in Keys)
        {
            if (key.Version != 0) return true;
        }

        return false;
    }

    void IProcedureView.EndCommand() => WorkerScope?.Unlock();

    private ref DeclaredKey GetKey(scoped ReadOnlySpan<byte> key)
    {
        if (!_isOpen) throw new InvalidOperationException("The procedure has not begun, or has already ended.");
        return ref _keys.Get(key);
    }

    // The first write is the last point at which the procedure can be interrupted.
    private ref DeclaredKey BeginWrite(scoped ReadOnlySpan<byte> key, long copiedBytes)
    {
        if (IsReadOnly) throw new InvalidOperationException("A read-only procedure cannot write.");
        ref DeclaredKey declared = ref GetKey(key);
        Meter.AddCopy(copiedBytes);
        if (!Meter.IsSealed) WorkerScope?.ThrowIfChanged();
        Meter.Seal();
        WorkerScope?.LockForWrite(declared.Key);
        return ref declared;
    }

    // A value is copied if a change outgrows its memory. Only for a large value is it worth finding that out.
    private long GetCopiedBytes(ReadOnlySpan<byte> key, long newLength)
    {
        if (newLength <= WorkMeter.SliceCost) return 0;
        CacheKey declared = GetKey(key).Key;
        long addedBytes = newLength - Entries.Reader.Peek(declared).Length;
        return addedBytes > Store.GetSpareBytes(declared.StoreKey, Now) ? newLength : Math.Max(addedBytes, 0);
    }

    private Span<byte> GetReadBuffer(int length)
    {
        if (length > MaxResultLength)
        {
            throw new CacheException(
                CacheFailure.TooLarge,
                $"A procedure can read at most {MaxResultLength} bytes of a value. Read the value in ranges.");
        }

        if (length > _readBuffer.Length) _readBuffer = ByteArrays.Allocate(length);
        return _readBuffer.AsSpan(0, length);
    }

    // Looks up a key, and returns the options for a write that succeeds only if the stored entry is still the same.
    private WriteOptions PrepareChange(in DeclaredKey key, out EntryHeader old, out EntryAttributes attributes)
    {
        old = Entries.Reader.Peek(key.Key, out attributes);
        WriteOptions options = EntryEditor.CompareAndSet(old.Version, NextVersion(key, old.Version));
        return options with { IsReserved = HasReservedMemory };
    }

    private ulong NextVersion(in DeclaredKey key, ulong storedVersion)
    {
        ulong previous = Math.Max(key.Version, storedVersion);
        if (previous < Version) return Version;

        Host.Clock.Next(above: previous); // Later writes and clears must get a higher version than this write.
        return previous + 1;
    }
}
