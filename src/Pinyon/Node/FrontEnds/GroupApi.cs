using Pinyon.Analysis;
using Pinyon.Entries;
using Pinyon.Invalidation;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.Operations;
using Pinyon.Ordering;
using Pinyon.Placement;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Scans;
using Pinyon.Transactions;

namespace Pinyon.FrontEnds;

/// <summary>
/// The operations on one group that front ends need beyond the public methods of <see cref="CacheGroup"/>.
/// </summary>
/// <remarks>Unlike the public methods, these methods do not call <see cref="CallerContext.Leave"/>.</remarks>
internal sealed class GroupApi(RequestRouter router, ClusterScanner scanner, NodeContext node)
{
    private readonly KeyGetter _getter = router.Getter;

    public bool HasLoader => router.LocalGroup.HasLoader;

    public required L2Cache L2 { get; init; }

    public required KeyLister Lister { get; init; }

    public required ProcedureRunner Procedures { private get; init; }

    public required TransactionTurnLimiter ReaderTurns { private get; init; }

    public TransactionQueue TransactionQueue { get; } = new(router, node.TimeProvider);

    public required RemovalReplayer Removals { get; init; }

    /// <inheritdoc cref="Requests.CallKinds" path="/summary"/>
    public CallKinds CallKinds
    {
        get => router.Admission.Kinds;
        set => router.Admission.Kinds = value;
    }

    public required LoadLeaseRequester Leases { get; init; }

    public ClusterScanner Scanner => scanner;

    /// <inheritdoc cref="IProcedureView.MaxValueLength"/>
    public int MaxValueLength => Procedures.Entries.MaxValueLength;

    /// <inheritdoc cref="IProcedureView.MaxResultLength"/>
    public int MaxResultLength => Procedures.MaxResultLength;

    /// <summary>Reads and writes keys synchronously, when no other member has to be awaited.</summary>
    public LocalAccessor Local => router.Local;

    /// <summary>The group's options on this node.</summary>
    public GroupOptions Options => router.LocalGroup.Options;

    public GroupAnalyzer Analyzer => router.LocalGroup.Analyzer;

    /// <summary>
    /// Works like <see cref="CacheGroup.OpenReadAsync"/>, but loads only if <paramref name="load"/> is true.
    /// </summary>
    public async ValueTask<CacheEntryStream?> OpenAtAsync(
        CacheKey key, bool load, Index start, CancellationToken cancellationToken = default) =>
        await ReadFromAsync(key, load, start, ReadMode.Stream, cancellationToken) is { } entry
            ? new CacheEntryStream(entry, start)
            : null;

    /// <summary>
    /// Reads a key like <see cref="CacheGroup.GetAsync"/>, but returns a value above 64 KB in
    /// <see cref="CacheEntry.Stream"/>, which the caller must dispose. Loads only if <paramref name="load"/> is true.
    /// </summary>
    public ValueTask<CacheEntry?> OpenAsync(CacheKey key, bool load, CancellationToken cancellationToken) =>
        _getter.GetAsync(key, load, ReadMode.Stream, options: null, cancellationToken);

    /// <summary>
    /// Works like <see cref="OpenAsync"/>, but may omit the bytes before <paramref name="start"/>, and also returns the
    /// description of a file.
    /// </summary>
    public ValueTask<CacheEntry?> OpenValueOrFileAsync(CacheKey key, bool load, Index start, CancellationToken token) =>
        ReadFromAsync(key, load, start, ReadMode.StreamOrFile, token);

    /// <inheritdoc cref="KeyGetter.OpenAsync"/>
    public ValueTask<CacheEntry?> OpenIntoAsync(
        CacheKey key, bool load, bool acceptsFile, ValueBuffer buffer, CancellationToken token) =>
        _getter.OpenAsync(key, load, acceptsFile ? ReadMode.StreamOrFile : ReadMode.Stream, buffer, token);

    /// <summary>Works like <see cref="OpenAsync"/>, but never loads, and also returns an encoded collection.</summary>
    public ValueTask<CacheEntry?> OpenAnyTypeAsync(CacheKey key, CancellationToken cancellationToken) =>
        router.Frames.SendAsync(
            PeerOperation.Get, ItemMapper.ToItem(key), streams: true, ItemMapper.ToEntryOfAnyType, cancellationToken);

    /// <summary>
    /// Returns store memory into which the caller can receive a large string, or null if the caller needs a buffer. The
    /// caller must fill it promptly, and dispose it.
    /// </summary>
    /// <param name="key">The key to write.</param>
    /// <param name="metadata">The value without its bytes.</param>
    /// <param name="length">The length of the value.</param>
    public UncommittedValue? TryReserveValue(CacheKey key, in CacheValue metadata, int length) =>
        router.Local.TryReserve(ItemMapper.ToItem(key, metadata), length);

    /// <summary>Stores the value that <see cref="TryReserveValue"/> has returned for this key and metadata.</summary>
    public async ValueTask<SetResult> SetAsync(
        CacheKey key, CacheValue metadata, UncommittedValue value, CancellationToken cancellationToken)
    {
        PeerItem item = ItemMapper.ToItem(key, metadata);
        PeerResult result = await router.ExecuteAsync(PeerOperation.Set, item, value, cancellationToken);
        return new SetResult { IsStored = result.Status is PeerStatus.Stored, Version = result.Version };
    }

    /// <summary>
    /// Stores a value, unless a clear or a removal by tag or prefix after <paramref name="startVersion"/> applies to
    /// it. Take that version from <see cref="L2Cache.NextVersion"/> before computing the value.
    /// </summary>
    public async ValueTask SetUnlessInvalidatedAsync(
        CacheKey key, CacheValue value, ulong startVersion, CancellationToken cancellationToken)
    {
        PeerItem item = ItemMapper.ToItem(key, value) with { Detail = new ComputationStart(startVersion) };
        await router.ExecuteAsync(PeerOperation.Set, item, cancellationToken);
    }

    /// <summary>Creates an empty batch of mixed operations that reads no value above 64 KB.</summary>
    /// <param name="capacity">The expected number of operations.</param>
    /// <param name="maxValueBytes">The maximum total length of the values that are read and not yet released.</param>
    /// <param name="holdsMisses">See <see cref="OrderedBatch.HoldsMisses"/>.</param>
    public OrderedBatch CreateBatch(int capacity, long maxValueBytes, bool holdsMisses) =>
        new(router, capacity, maxValueBytes, PeerResult.MaxInlineValueLength)
        {
            Clock = node.Clock,
            HoldsMisses = holdsMisses,
            IsSequential = Local.HasSingleOwner,
        };

    /// <summary>Counts the keys in the given slots, or in all slots for null.</summary>
    public ValueTask<long> CountInSlotsAsync(Func<int, bool>? includesSlot, CancellationToken cancellationToken) =>
        scanner.CountAsync(includesSlot is null ? SlotSet.All : SlotSet.All.Where(includesSlot), cancellationToken);

    /// <summary>Creates the context of a procedure that runs synchronously if this node owns its keys.</summary>
    public ProcedureContext CreateProcedureContext(ProcedureKind kind) => ProcedureContext.Create(Procedures, kind);

    /// <summary>Runs procedures of one kind that write different keys, with one request to each owner.</summary>
    /// <param name="calls">The procedures.</param>
    /// <param name="disconnected">Ends read-only calls with an error. Writes always get their outcome.</param>
    /// <returns>The outcome of each call, in the order of <paramref name="calls"/>.</returns>
    public ValueTask<ItemOutcome[]> CallAsync(ProcedureCall[] calls, CancellationToken disconnected = default)
    {
        if (calls.Length == 0) return new([]);
        PeerItem[] items = Array.ConvertAll(calls, static call => call.ToItem());
        if (items is [var only] && Procedures.TryRunLocally(only) is { } result) return new([new ItemOutcome(result)]);

        RoutedRequest request = router.CreateRequest(calls[0].Kind.ToOperation(), items);
        return router.ExecuteWhileConnectedAsync(request, disconnected);
    }

    /// <summary>Runs a registered procedure at the owner of its keys.</summary>
    public async ValueTask<ItemOutcome> CallAsync(ProcedureCall call, CancellationToken disconnected = default) =>
        (await CallAsync([call], disconnected))[0];

    /// <summary>Runs a registered <see cref="GroupProcedure"/> at the group's single owner.</summary>
    /// <param name="call">The call. Its keys only route it.</param>
    /// <param name="runTime">How long the procedure may take once it has locked the group.</param>
    public async ValueTask<ItemOutcome> CallGroupProcedureAsync(ProcedureCall call, TimeSpan runTime)
    {
        RoutedRequest request = router.CreateRequest(PeerOperation.UpdateProcedure, [call.ToItem()]);
        TimeSpan timeout = request.Deadline.Remaining + TransactionLockManager.RetryTimeout + runTime;
        request.Deadline = Deadline.After(timeout, node.TimeProvider);
        return (await router.ExecuteBatchAsync(request, CancellationToken.None))[0];
    }

    /// <summary>Returns the deadline of a request that starts now.</summary>
    public Deadline CreateDeadline() => router.CreateDeadline();

    /// <inheritdoc cref="TransactionCoordinator.CallAsync"/>
    public ValueTask<ItemOutcome[]> CallAsync(TransactionCoordinator transaction, ProcedureCall[] calls) =>
        transaction.CallAsync(router, calls);

    /// <summary>Creates a transaction that spans several calls, and can use the keys of any owners.</summary>
    public TransactionCoordinator CreateTransaction(TransactionMode mode) => new(mode, ReaderTurns, node);

    /// <inheritdoc cref="TransactionCoordinator.LockAsync"/>
    public ValueTask LockAsync(TransactionCoordinator transaction, CacheKey[] keys) =>
        transaction.LockAsync(router, keys);

    /// <inheritdoc cref="KeyGetter.LoadAtOwnerAsync"/>
    public ValueTask<ItemOutcome> LoadAtOwnerAsync(CacheKey key, bool isRepeated, CancellationToken token) =>
        _getter.LoadAtOwnerAsync(key, isRepeated, token);

    /// <summary>Returns the slot that <paramref name="key"/> has in this group.</summary>
    public int GetSlot(in CacheKey key) => key.WithSlot(router.LocalGroup.SlotMapping).Slot;

    /// <summary>Returns the time to live that serves a written value as long as a loaded one, or null.</summary>
    public TimeSpan? CreateLoadedTimeToLive()
    {
        // Servers without a loader never ask their clients to refresh a written value.
        ExpirationPolicy times = router.LocalGroup.Expiration;
        bool missesRefresh = node.IsClient && Options.RefreshAfter is not null;
        return ItemMapper.ToTimeSpan(missesRefresh ? times.GetRefreshAfter() : times.GetLoadedTimeToLive(requested: 0));
    }

    /// <summary>Returns the default attributes of an entry that is created at <paramref name="now"/>.</summary>
    public EntryAttributes CreateAttributes(long now) => Procedures.Entries.CreateAttributes(now);

    private ValueTask<CacheEntry?> ReadFromAsync(
        CacheKey key, bool load, Index start, ReadMode mode, CancellationToken token) =>
        _getter.GetAsync(key, load, mode, start.Equals(Index.Start) ? null : new PeerReadOptions(start), token);
}
