using Pinyon.Cluster;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Requests;
using Pinyon.Scans;
using Pinyon.Store;

namespace Pinyon.FrontEnds;

/// <summary>
/// Reads and writes a group's keys synchronously and without allocating, as long as no other member and no loader has
/// to be awaited. Otherwise it changes nothing, and the caller uses the <see cref="RequestRouter"/>.
/// </summary>
/// <remarks>
/// No key or value is retained after a call, so both can be slices of a connection's input buffer. The calls are
/// counted in the group's statistics, but their durations are neither measured nor traced.
/// </remarks>
internal sealed class LocalAccessor(LocalGroup group, ViewPublisher views, NodeContext node)
{
    /// <summary>The length of the longest value that is worth copying instead of streaming.</summary>
    public const int MaxCopiedLength = PeerResult.MaxInlineValueLength;

    /// <inheritdoc cref="EntryStore.PrefetchCount"/>
    public const int PrefetchCount = EntryStore.PrefetchCount;

    /// <summary>The array for the next key that this thread sets. It is null while a write uses it.</summary>
    [ThreadStatic]
    private static byte[]? _spareKeyBuffer;

    /// <inheritdoc cref="EntryEventDispatcher.Observer"/>
    public IKeyObserver? Observer
    {
        get => group.Events.Observer;
        set => group.Events.Observer = value;
    }

    /// <summary>Whether the cluster has no other member.</summary>
    public bool IsOnlyMember => views.Current.Links.IsEmpty;

    /// <summary>Whether the group has the placement <see cref="GroupPlacement.SingleOwner"/>.</summary>
    public bool HasSingleOwner => group.SlotMapping.HasOneSlot;

    /// <summary>The number of replicas that an entry can have with the present members.</summary>
    public int MaxReplicas => Math.Min(group.Replicas.ReplicaCount, views.Current.Links.Length);

    private bool AcceptsWrites => node.StartGate.IsOpen && group.DisabledReason is null;

    /// <summary>Returns the slot that a key has in this group.</summary>
    public int GetSlot(ReadOnlySpan<byte> key) => group.SlotMapping.GetSlot(key);

    /// <summary>Returns whether this node serves a slot at present.</summary>
    public bool Serves(int slot) => views.Current.IsServing(slot);

    /// <summary>Returns the member that serves a slot at present.</summary>
    public Member GetOwner(int slot) => views.Current.GetCurrentOwner(slot);

    /// <summary>Returns whether one member serves all of the keys at present, as far as this node knows.</summary>
    public bool HasOneOwner(IEnumerable<CacheKey> keys) =>
        IsOnlyMember
        || HasSingleOwner
        || !keys.DistinctBy(key => GetOwner(GetSlot(key.Bytes.Span)).Name).Skip(1).Any();

    /// <summary>Returns whether a distributed transaction has locked a key on this node at the moment.</summary>
    public bool IsLocked(CacheKey key) => group.TransactionLocks.BlocksWrite(key.Hash);

    /// <inheritdoc cref="ScanHandler.ListKeys"/>
    public IEnumerable<IReadOnlyList<ReadOnlyMemory<byte>>> ListKeys(EntryType type, int pageSize) =>
        group.Scans.ListKeys(type, pageSize);

    /// <inheritdoc cref="EntryStore.Prefetch"/>
    public void Prefetch(ReadOnlySpan<ulong> hashes) => group.KeyReader.Prefetch(hashes);

    /// <summary>Reads a key from this node's store or, if another member owns it, from the near cache.</summary>
    /// <param name="key">The key to read.</param>
    /// <param name="load">Whether a missing key would have to be loaded, if the group has a loader.</param>
    /// <param name="maxLength">The size of the largest entry to copy, in bytes, including its tags.</param>
    /// <param name="sink">Receives the value.</param>
    /// <param name="entry">The entry's metadata, if an entry was found.</param>
    public LocalReadStatus Read<TSink>(
        scoped ReadOnlySpan<byte> key, bool load, int maxLength, ref TSink sink, out LocalEntry entry)
        where TSink : IValueSink, allows ref struct =>
        Read(new EntryKey(key), GetSlot(key), load, maxLength, ref sink, out entry);

    /// <summary>Reads a key whose hash and slot in this group are already known.</summary>
    public LocalReadStatus Read<TSink>(
        scoped EntryKey key, int slot, bool load, int maxLength, ref TSink sink, out LocalEntry entry)
        where TSink : IValueSink, allows ref struct
    {
        ClusterView view = views.Current;
        bool isOwner = view.IsServing(slot);
        LocalReadStatus status = isOwner
            ? ReadStore(key, slot, load, maxLength, ref sink, out entry)
            : ReadNearCache(view, key, slot, maxLength, ref sink, out entry);

        // A read that continues asynchronously is counted and logged there.
        if (status is LocalReadStatus.NeedsRequest) return status;
        if (!isOwner) group.Counters.Gets.Add(1);
        if (!node.RequestLog.IsEnabled || status is LocalReadStatus.TooLarge) return status;

        if (isOwner) node.RequestLog.LogTarget(PeerOperation.Get, group.Name, key.Bytes, slot, view, view.Self);
        else node.RequestLog.LogNearCacheHit(group.Name, key.Bytes);
        return status;
    }

    /// <summary>Stores a value, if nothing has to be awaited.</summary>
    /// <param name="key">The key to write.</param>
    /// <param name="value">The value to store.</param>
    /// <param name="timeToLive">The time to live in milliseconds, or 0 for the group's default.</param>
    /// <param name="outcome">The outcome of the write, which can be an error.</param>
    /// <returns>False if the write must be made asynchronously.</returns>
    public bool TrySet(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, long timeToLive, out SetOutcome outcome)
    {
        outcome = default;
        if (!AcceptsWrites) return false;

        // The tables of loads and leases are keyed by CacheKey, which cannot wrap a span. They copy what they retain.
        byte[] keyBytes = _spareKeyBuffer is { } spare && spare.Length >= key.Length ? spare : new byte[key.Length];
        _spareKeyBuffer = null;
        key.CopyTo(keyBytes);
        var cacheKey = new CacheKey(keyBytes.AsMemory(0, key.Length));
        var item = new PeerItem(cacheKey.WithSlot(group.SlotMapping), TimeToLive: timeToLive);
        var write = new KeyWrite(PeerOperation.Set, item, value);
        bool isDone = group.Executor.TryWrite(write, mayWait: false, out PeerResult result, out _);
        _spareKeyBuffer = keyBytes;
        if (!isDone) return false;

        outcome = new SetOutcome(result.Version, result.Status is PeerStatus.Stored ? null : ToError(result));
        return true;

        static CacheException? ToError(in PeerResult refusal) =>
            FailureMapper.ResolveStatus(new ItemOutcome(refusal)).Error;
    }

    /// <summary>Starts a set, delete or update that has to await nothing but the key's replicas.</summary>
    /// <inheritdoc cref="OperationExecutor.TryWrite" path="/returns"/>
    public bool TryStartWrite(PeerOperation operation, in PeerItem item, out ValueTask<PeerResult> write)
    {
        write = default;
        if (!CanWrite(operation, item)) return false;

        PeerItem slotted = item with { Key = item.Key.WithSlot(group.SlotMapping) };
        var keyWrite = new KeyWrite(operation, slotted, item.Value.Span);
        if (!group.Executor.TryWrite(keyWrite, mayWait: true, out PeerResult result, out var sequence)) return false;

        write = sequence is null ? new(result) : sequence.ReplicateAndEndAsync(result);
        return true;
    }

    private bool CanWrite(PeerOperation operation, in PeerItem item)
    {
        bool isSupported = operation is PeerOperation.Set or PeerOperation.Delete or PeerOperation.Update;
        return isSupported && item.Stream is null && AcceptsWrites;
    }

    private LocalReadStatus ReadStore<TSink>(
        scoped EntryKey key, int slot, bool load, int maxLength, ref TSink sink, out LocalEntry entry)
        where TSink : IValueSink, allows ref struct
    {
        entry = default;
        if (group.TransactionLocks.BlocksRead(key.Hash)) return LocalReadStatus.NeedsRequest;

        EntryLookupResult lookup = group.KeyReader.Read(key, slot, maxLength, ref sink);
        if (lookup.State is EntryState.Found)
        {
            entry = new LocalEntry(lookup.Version, lookup.Flags, lookup.TimeToLive)
            {
                Type = lookup.Type,
                ContentType = lookup.ContentType,
                CacheStatus = lookup.CacheStatus,
            };
            return entry.Status;
        }

        if (lookup.State is EntryState.TooLarge) return LocalReadStatus.TooLarge;
        if (lookup.State is EntryState.NegativeHit) return LocalReadStatus.Miss;
        if (load && group.HasLoader) return LocalReadStatus.NeedsRequest;

        group.Counters.Gets.Add(1);
        group.Analyzer.RecordMiss(key, lookup.KnownMissCause);
        return LocalReadStatus.Miss;
    }

    private LocalReadStatus ReadNearCache<TSink>(
        ClusterView view, scoped EntryKey key, int slot, int maxLength, ref TSink sink, out LocalEntry entry)
        where TSink : IValueSink, allows ref struct
    {
        entry = default;
        bool isOwnerReachable = view.ChooseTarget(slot, out MemberLink? owner) == 0;
        return isOwnerReachable && owner is not null && group.NearCache is { } nearCache
            ? nearCache.Read(view, owner, key, maxLength, ref sink, out entry)
            : LocalReadStatus.NeedsRequest;
    }
}
