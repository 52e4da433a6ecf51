using System.Buffers;
using System.Runtime.CompilerServices;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Scans;
using Pinyon.Store;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.Requests;

/// <summary>
/// Reads and writes a group's keys synchronously and without allocating, as long as no other member and no loader has
/// to be awaited. Otherwise it changes nothing, and the caller uses the <see cref="RequestRouter"/>. Only
/// <see cref="TryStartWrite"/> can wait, for replicas.
/// </summary>
/// <remarks>
/// No key or value is retained after a call, so both can be slices of a connection's input buffer. The calls are
/// counted in the group's statistics, but their durations are neither measured nor traced.
/// </remarks>
internal sealed class LocalAccessor(LocalGroup group, ViewPublisher views, NodeContext node)
{
    /// <summary>The length of the longest value that is worth copying instead of streaming.</summary>
    public const int MaxCopiedLength = PeerResult.MaxInlineValueLength;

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

    /// <summary>Whether the node has joined its cluster, and the group is enabled.</summary>
    public bool IsOpen => views.LocalState.StartGate.IsOpen && group.Invalidator.DisabledReason is null;

    /// <summary>Returns the slot that a key has in this group.</summary>
    public int GetSlot(ReadOnlySpan<byte> key) => group.SlotMapping.GetSlot(key);

    /// <summary>Returns a key whose hash is known with the slot that it has in this group.</summary>
    public CacheKey CreateKey(ReadOnlyMemory<byte> bytes, ulong hash) =>
        new(bytes, hash, GetSlot(bytes.Span), group.SlotMapping.Source);

    /// <summary>Borrows a caller's key, and gives it the slot that it has in this group.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public KeySpan WithSlot(scoped in CacheKey key) => new(key.StoreKey, key.GetSlot(group.SlotMapping));

    /// <summary>Returns whether this node serves a slot at present.</summary>
    public bool Serves(int slot) => views.Current.IsServing(slot);

    /// <summary>Returns the member that serves a slot at present.</summary>
    public Member GetOwner(int slot) => views.Current.GetCurrentOwner(slot);

    /// <summary>Returns the name of the member that serves a key at present, as far as this node knows.</summary>
    public string GetOwnerName(CacheKey key) => GetOwner(GetSlot(key.Bytes.Span)).Name;

    /// <summary>Returns whether one member serves all of the keys at present, as far as this node knows.</summary>
    public bool HasOneOwner(IEnumerable<CacheKey> keys) =>
        IsOnlyMember
        || HasSingleOwner
        || !keys.DistinctBy(GetOwnerName).Skip(1).Any();

    /// <summary>Returns whether a transaction has locked a key on this node at the moment.</summary>
    public bool IsLocked(CacheKey key) => group.Gate.BlocksWrite(key.Hash);

    /// <inheritdoc cref="ScanHandler.ListKeys"/>
    public IEnumerable<IReadOnlyList<ReadOnlyMemory<byte>>> ListKeys(EntryType type, int pageSize) =>
        group.Scans.ListKeys(type, pageSize);

    /// <inheritdoc cref="EntryStore.Prefetch"/>
    public void Prefetch(ReadOnlySpan<ulong> hashes) => group.KeyReader.Prefetch(hashes);

    /// <summary>Reads a key from this node's store or, if another member owns it, from the near cache.</summary>
    /// <param name="key">The key to read.</param>
    /// <param name="load">Whether a missing key would have to be loaded, if the group has a loader.</param>
    /// <param name="buffer">Receives the entry's bytes.</param>
    /// <param name="entry">Describes the entry, if one was found.</param>
    public LocalReadStatus Read(in KeySpan key, bool load, ref EntryBuffer buffer, out EntryHeader entry)
    {
        entry = default;
        ClusterView view = views.Current;
        if (!group.KeyReader.CanReadNow(view, key)) return ReadNearCache(view, key, ref buffer, ref entry);

        LookupOptions options = LookupOptions.Direct;
        if (load && group.HasLoader) options |= LookupOptions.NeedsEntry;
        if (!group.KeyReader.TryLookup(key, options, ref buffer, out entry)) return LocalReadStatus.NeedsRequest;
        if (node.RequestLog.IsEnabled) Log(PeerOperation.Get, key);
        return GetStatus(entry);
    }

    /// <summary>Opens a large string of this node's store as a stream, which the caller must dispose.</summary>
    public bool TryOpen(in CacheKey key, out PeerResult value)
    {
        value = default;
        bool isOpen = group.KeyReader.CanReadNow(views.Current, key) && group.KeyReader.TryOpen(key, out value);
        if (isOpen && node.RequestLog.IsEnabled) Log(PeerOperation.Get, key);
        return isOpen;
    }

    /// <summary>Opens the near-cache copy of a large string as a stream, which the caller must dispose.</summary>
    public bool TryOpenCopy(in PeerItem item, out PeerResult copy)
    {
        copy = default;
        CacheKey key = item.Key.WithSlot(group.SlotMapping);
        bool isFound = views.Current.ChooseTarget(key.Slot, out MemberLink? owner) == 0
            && owner is not null
            && group.NearCache?.TryOpen(owner, key, item.ReadOptions, streams: true, out copy) is true;
        if (isFound && node.RequestLog.IsEnabled) node.RequestLog.LogNearCacheHit(group.Name, key.Bytes.Span);
        return isFound;
    }

    /// <summary>Appends a string of up to <see cref="MaxCopiedLength"/> bytes to a writer, if it is a hit.</summary>
    public LocalReadStatus CopyTo(EntryKey key, IBufferWriter<byte> destination) => CopyTo(WithSlot(key), destination);

    /// <inheritdoc cref="CopyTo(EntryKey, IBufferWriter{byte})"/>
    public LocalReadStatus CopyTo(in KeySpan key, IBufferWriter<byte> destination)
    {
        var buffer = new EntryBuffer(MaxCopiedLength, destination);
        LocalReadStatus status = Read(key, load: true, ref buffer, out _);
        if (status is LocalReadStatus.Hit) buffer.AdvanceWriter();
        return status;
    }

    /// <summary>Resets the idle timer of a key's entry, if nothing has to be awaited or measured.</summary>
    /// <returns>False if the call needs a request.</returns>
    public bool TryTouch(in CacheKey key, out PeerResult result)
    {
        KeySpan slotted = WithSlot(key);
        bool isLocal = IsOpen && !node.Meter.IsMeasuringRequests && group.KeyReader.CanReadNow(views.Current, slotted);
        result = isLocal ? group.KeyReader.Touch(key.WithSlot(group.SlotMapping)) : default;
        if (isLocal && node.RequestLog.IsEnabled) Log(PeerOperation.Touch, slotted);
        return isLocal;
    }

    /// <summary>Stores a value, if nothing has to be awaited.</summary>
    /// <param name="key">The key to write.</param>
    /// <param name="value">The value to store.</param>
    /// <param name="timeToLive">The time to live in milliseconds, or 0 for the group's default.</param>
    /// <param name="outcome">The outcome of the write, which can be an error.</param>
    /// <returns>False if the write must be made asynchronously.</returns>
    public bool TrySet(EntryKey key, ReadOnlySpan<byte> value, long timeToLive, out SetOutcome outcome) =>
        TryStore(WithSlot(key), value, timeToLive, out outcome);

    /// <summary>Stores a caller's value if it has no metadata, and nothing has to be awaited or measured.</summary>
    /// <returns>False if the write needs an item.</returns>
    public bool TrySetPlain(in CacheKey key, in CacheValue value, out SetOutcome outcome)
    {
        outcome = default;
        bool isPlain = value is { Flags: 0, ContentType: null, Tags: null, TimeToIdle: null, IsHot: false }
            and { Type: EntryType.String, TimeToLive: null or { Ticks: > 0 } };
        if (!isPlain || key.IsEmpty || node.Meter.IsMeasuringRequests) return false;

        KeySpan slotted = WithSlot(key);
        return !group.Replicas.MustWait(slotted.Slot)
            && TryStore(slotted, value.Bytes.Span, TimeMath.ToMilliseconds(value.TimeToLive), out outcome);
    }

    /// <summary>Applies a set, delete or update of a string, if nothing has to be awaited.</summary>
    /// <returns>False if the write must be made asynchronously. Nothing has then changed.</returns>
    public bool TryWrite(PeerOperation operation, in PeerItem item, out ItemOutcome outcome)
    {
        outcome = default;
        if (!IsSupported(operation, item)) return false;

        PeerItem slotted = item with { Key = item.Key.WithSlot(group.SlotMapping) };
        var write = new KeyWrite(operation, slotted);
        if (!TryWrite(ref write)) return false;
        outcome = FailureMapper.ResolveStatus(new ItemOutcome(write.Result));
        return true;
    }

    /// <summary>Reserves the entry for a large string, if this node could commit it now and has spare memory.</summary>
    public UncommittedValue? TryReserve(in PeerItem item, int length)
    {
        if (length <= MaxCopiedLength || !IsOpen || !Serves(WithSlot(item.Key).Slot)) return null;
        return group.NearCache?.IsCopied(item.Key.Hash) is true ? null : group.ValueReceiver.TryReserve(item, length);
    }

    /// <summary>
    /// Starts a set, delete or update of a string that has to await nothing but the key's replicas. The value of a set
    /// is <paramref name="received"/>, if that is not null.
    /// </summary>
    /// <returns>False if the write needs a request. Nothing has then changed.</returns>
    public bool TryStartWrite(
        PeerOperation operation, in PeerItem item, UncommittedValue? received, out ValueTask<PeerResult> completion)
    {
        completion = default;
        if (!IsSupported(operation, item)) return false;

        PeerItem slotted = item with { Key = item.Key.WithSlot(group.SlotMapping) };
        var write = new KeyWrite(operation, slotted) { Received = received };
        if (group.Replicas.MustWait(write.Key.Slot)) return TryStartReplicated(ref write, out completion);
        if (!TryWrite(ref write)) return false;
        completion = new(write.Result);
        return true;
    }

    private static LocalReadStatus GetStatus(in EntryHeader entry)
    {
        if (entry.State is not EntryState.Found) return LocalReadStatus.Miss;
        return entry.Type is EntryType.String ? LocalReadStatus.Hit : LocalReadStatus.WrongType;
    }

    private bool IsSupported(PeerOperation operation, in PeerItem item)
    {
        bool isPlainWrite = operation is PeerOperation.Set or PeerOperation.Delete or PeerOperation.Update;
        if (!isPlainWrite || item is not { Stream: null, Type: EntryType.String }) return false;
        return item.Tags.IsDefaultOrEmpty || group.Watermarks.Prepared.IsEmpty;
    }

    private bool TryStore(in KeySpan key, ReadOnlySpan<byte> value, long timeToLive, out SetOutcome outcome)
    {
        var write = new KeyWrite(key, value, timeToLive);
        bool isDone = TryWrite(ref write);
        bool isRefused = isDone && write.Status is not PeerStatus.Stored;
        outcome = new SetOutcome(write.Version, isRefused ? ToError(write) : null);
        return isDone;

        [MethodImpl(MethodImplOptions.NoInlining)]
        static CacheException? ToError(in KeyWrite refused) =>
            FailureMapper.ResolveStatus(new ItemOutcome(refused.Result)).Error;
    }

    private KeySpan WithSlot(EntryKey key) => new(key, GetSlot(key.Bytes));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryWrite(ref KeyWrite write)
    {
        // Do not take a lock for another member's key.
        if (!IsOpen || !views.Current.ServedSlots.Contains(write.Key.Slot)) return false;

        group.KeyWriter.Apply(ref write);
        if (write.Status is PeerStatus.NeedsSequence or PeerStatus.TryAgain or PeerStatus.DeadlineExceeded)
        {
            return false;
        }

        if (node.RequestLog.IsEnabled) Log(write.Operation, write.Key);
        return true;
    }

    private bool TryStartReplicated(ref KeyWrite write, out ValueTask<PeerResult> completion)
    {
        var sequence = WriteSequence.Begin(group.NearCache, group.Replicas, views);
        write.Sequence = sequence;
        bool isApplied = false;
        try
        {
            isApplied = sequence.TryAdmit([write.Item.Key], out _) && sequence.TryInvalidate() && TryWrite(ref write);
            completion = isApplied ? sequence.ReplicateAndEndAsync(write.Result) : default;
            return isApplied;
        }
        finally
        {
            if (!isApplied) sequence.Dispose();
        }
    }

    private LocalReadStatus ReadNearCache(
        ClusterView view, in KeySpan key, ref EntryBuffer buffer, ref EntryHeader entry)
    {
        bool isFound = view.ChooseTarget(key.Slot, out MemberLink? owner) == 0
            && owner is not null
            && group.NearCache?.TryRead(owner, key, ref buffer, out entry) is true;
        if (!isFound) return LocalReadStatus.NeedsRequest;

        group.Counters.Gets.Add(1);
        if (node.RequestLog.IsEnabled) node.RequestLog.LogNearCacheHit(group.Name, key.Bytes);
        return GetStatus(entry);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private void Log(PeerOperation operation, in KeySpan key) =>
        node.RequestLog.LogTarget(operation, group.Name, key.Bytes, key.Slot, views.Current, node.Self!);
}
