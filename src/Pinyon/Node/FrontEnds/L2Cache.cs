using System.Runtime.CompilerServices;
using Pinyon.Analysis;
using Pinyon.Diagnostics;
using Pinyon.Entries;
using Pinyon.Invalidation;
using Pinyon.Loading;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.Operations;
using Pinyon.ReadLeases;
using Pinyon.Requests;
using Pinyon.Values;
using Pinyon.Views;

namespace Pinyon.FrontEnds;

/// <summary>
/// Exposes a group as the distributed tier (L2) of an in-process object cache (L1). Reads return a change token that
/// indicates how long the L1 object remains valid.
/// </summary>
internal sealed class L2Cache(RequestRouter router, LoadLeaseRequester leases, ViewPublisher views, NodeContext node)
{
    public TimeProvider TimeProvider => node.TimeProvider;

    /// <inheritdoc cref="NodeContext.Time"/>
    public MonotonicTime Time => node.Time;

    /// <inheritdoc cref="NodeContext.EntryTime"/>
    public MonotonicTime EntryTime => node.EntryTime;

    /// <inheritdoc cref="NodeContext.GetEntryTime"/>
    public long GetEntryTime(long now) => node.GetEntryTime(now);

    /// <summary>
    /// Returns a new version for an entry that is stored only in L1. A clear invalidates all entries with lower
    /// versions, so any later clear also invalidates this entry.
    /// </summary>
    public ulong NextVersion() => node.Clock.Next();

    /// <summary>Waits until the tags' prepared removals cannot invalidate a <see cref="NextVersion"/>.</summary>
    public ValueTask WaitForRemovalsAsync(string[] tags) => Watermarks.Prepared.WaitAsync(
        removal => removal.Affects(TagList.Encode(tags)), PreparedRemoval.MaxWait, node, CancellationToken.None);

    /// <inheritdoc cref="StartGate.ExtendTimeout"/>
    public TimeSpan ExtendTimeout(TimeSpan timeout) => views.LocalState.StartGate.ExtendTimeout(timeout);

    /// <inheritdoc cref="LocalNodeState.HasLocalCache"/>
    public bool AllowsL1 => views.LocalState.HasLocalCache;

    /// <inheritdoc cref="ViewPublisher.IsDisconnectedClient"/>
    public bool IsDisconnected => views.IsDisconnectedClient;

    /// <inheritdoc cref="StartGate.IsCutOff"/>
    public bool IsCutOff => views.LocalState.StartGate.IsCutOff;

    /// <inheritdoc cref="StartGate.OpenCount"/>
    public long OpenCount => views.LocalState.StartGate.OpenCount;

    public BackgroundTasks Tasks => node.Tasks;

    public GroupCounters Counters => router.LocalGroup.Counters;

    public GroupAnalyzer Analyzer => router.LocalGroup.Analyzer;

    public UnsharedLoader Unshared { get; } = new(router, node.Tasks);

    /// <summary>The group's staleness audit, or null if it is turned off.</summary>
    public StalenessAuditor? Auditor { get; init; }

    /// <summary>
    /// The group's invalidation watermarks: the versions up to which clears and tag removals have invalidated entries.
    /// Every member has them, including members that own no keys.
    /// </summary>
    public InvalidationWatermarks Watermarks { get; } = router.LocalGroup.Watermarks;

    /// <summary>Logs at the debug level that the caller runs its own factory for a key.</summary>
    public void LogLoad(in CacheKey key)
    {
        if (node.RequestLog.IsEnabled) node.RequestLog.LogLoad(router.LocalGroup.Name, key.Bytes.Span);
    }

    /// <summary>
    /// Creates the change token of a value that was current at the monotonic time <paramref name="readAt"/>. The token
    /// is invalid unless the owner grants it. Returns null if the group has no near cache.
    /// </summary>
    public EntryChangeToken? CreateChangeToken(in CacheKey key, ulong version, string[] tags, long readAt)
    {
        CacheKey slotted = key.WithSlot(router.LocalGroup.SlotMapping);
        EntryChangeToken? changeToken = router.LocalGroup.NearCache?.CreateChangeToken(slotted);
        changeToken?.Describe(version, tags, readAt);
        return changeToken;
    }

    /// <summary>Reads an entry from its owner.</summary>
    /// <exception cref="CacheException">The request failed, or the entry's removal waits for its replay.</exception>
    public ValueTask<L2Result> ReadAsync(in L2Request request, CancellationToken cancellationToken)
    {
        var item = new PeerItem(request.Key)
        {
            Detail = request.Copy is { } known ? new CachedCopy(known.Version, known.Flags) : null,
            IsForL1 = request.IsForL1,
            IsRepeated = request.IsRepeated,
            WantsLoadLease = request is { WantsLoadLease: true, Batch: null },
        };
        if (request.Batch is { } batch) return ReadInBatchAsync(batch, item, cancellationToken);
        if (!item.IsForL1 && !item.WantsLoadLease) return ReadLikeBytesAsync(item, request.Loads, cancellationToken);
        return item.WantsLoadLease && cancellationToken.CanBeCanceled
            ? ReadOrLeaseAsync(item, cancellationToken)
            : ReadOneAsync(request.Loads ? PeerOperation.Load : PeerOperation.Get, item, cancellationToken);
    }

    /// <summary>Reads entries with one request to each owner, as with <see cref="L2Request.Loads"/>.</summary>
    public ValueTask<(L2Result Result, CacheException? Error)[]> LoadManyAsync(
        L2Request[] requests, CancellationToken cancellationToken) => ReadManyAsync(
        PeerOperation.Load,
        Array.ConvertAll(requests, request => new PeerItem(request.Key) { IsForL1 = request.IsForL1 }),
        cancellationToken);

    /// <summary>Releases the <see cref="L2Result.LoadLease"/> of a reader that will not load the key.</summary>
    public void ReleaseLoadLease(in CacheKey key, ulong token)
    {
        if (token != 0) node.Tasks.Observe(leases.AbandonAsync(new LoadLeaseHandle(key) { Token = token }).AsTask());
    }

    // Only the wait is cancelled, because a lease that nobody receives would delay the other callers until it expires.
    private async ValueTask<L2Result> ReadOrLeaseAsync(PeerItem item, CancellationToken cancellationToken)
    {
        Task<L2Result> read = ReadOneAsync(PeerOperation.Get, item, CancellationToken.None).AsTask();
        try
        {
            return await read.WaitAsync(cancellationToken);
        }
        catch (OperationCanceledException)
        {
            node.Tasks.Observe(ReleaseAfterAsync(read, item.Key));
            throw;
        }
    }

    private async Task ReleaseAfterAsync(Task<L2Result> read, CacheKey key)
    {
        await read.CompletesWithinAsync(Timeout.InfiniteTimeSpan, node.TimeProvider, CancellationToken.None);
        if (read.IsCompletedSuccessfully) ReleaseLoadLease(key, (await read).LoadLease);
    }

    // A read that needs nothing but the entry takes the path of a get of bytes, and so can share a frame. Without a
    // load, it bypasses the near cache, whose copies do not tell whether a clear has expired them.
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<L2Result> ReadLikeBytesAsync(PeerItem item, bool loads, CancellationToken token)
    {
        PendingRemovals pending = router.LocalGroup.Invalidator.PendingRemovals;
        L2Result reply;
        if (loads)
        {
            CacheEntry? entry = await router.Getter.GetAsync(item.Key, loads, ReadMode.Copy, options: null, token);
            reply = new(entry, entry is not null, IsExpired: false, entry?.Bytes.Length ?? 0, ChangeToken: null);
        }
        else
        {
            router.LocalGroup.Counters.Gets.Add(1);
            RequestMeasurement? watch = node.Meter.StartRequest(PeerOperation.Get, router.LocalGroup.Name);
            ValueTask<PeerResult> read = router.Frames.SendAsync(
                PeerOperation.Get, item, streams: false, static result => result, token, asksForCopies: false);
            PeerResult result = await (watch?.CompleteAsync(read, ResultTags.ForSingle) ?? read);
            if (result.Type is not EntryType.String) throw FailureMapper.CreateWrongTypeException(result.Type);
            reply = ToResult(result, changeToken: null);
        }

        (reply, CacheException? error) = CheckRemovals(loads, pending, item.Key, reply, tags: null);
        return error is null ? reply : throw error;
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<L2Result> ReadOneAsync(
        PeerOperation operation, PeerItem item, CancellationToken cancellationToken)
    {
        // If this node owns the key and no write to it is in progress, the caller may cache the result without a read
        // lease from another member. Create the change token first, and check for writes second. A write that starts
        // after the check increments the key's change counter before it is applied, which invalidates the token.
        router.LocalGroup.Counters.Gets.Add(1);
        NearCacheCoordinator? nearCache = item.IsForL1 ? router.LocalGroup.NearCache : null;
        CacheKey key = item.Key.WithSlot(router.LocalGroup.SlotMapping);
        EntryChangeToken? changeToken = nearCache?.CreateChangeToken(key);
        RoutedRequest call = router.CreateRequest(operation, [item]);
        call.ReadsNearCache = false;
        bool isStableLocalKey = call.View.IsServing(key.Slot) && nearCache?.IsWriteInProgress(key) == false;
        long sentAt = node.Time.Now;
        long sentAtEntryTime = node.GetEntryTime(sentAt);
        PendingRemovals pending = router.LocalGroup.Invalidator.PendingRemovals;

        PeerResult result = await router.ExecuteAsync(call, cancellationToken);
        if (result.Type is not EntryType.String) throw FailureMapper.CreateWrongTypeException(result.Type);
        if (!isStableLocalKey && call.ReadLease is null) changeToken = null;
        if (isStableLocalKey && call.ReadLease is null) result = router.LocalGroup.KeyReader.AddTags(key, result);
        changeToken?.Grant(result, call.ReadLease, sentAt, sentAtEntryTime);
        (L2Result reply, CacheException? error) = CheckRemovals(operation, pending, key, result, changeToken);
        return error is null ? reply : throw error;
    }

    private async ValueTask<L2Result> ReadInBatchAsync(LoadBatchMember batch, PeerItem item, CancellationToken token)
    {
        (L2Result result, CacheException? error) =
            await batch.SubmitAsync(LoadBatchStepKind.Preparation, GetManyAsync, item, token);
        return error is null ? result : throw error;
    }

    private ValueTask<(L2Result Result, CacheException? Error)[]> GetManyAsync(
        PeerItem[] items, CancellationToken token) => ReadManyAsync(PeerOperation.Get, items, token);

    private async ValueTask<(L2Result Result, CacheException? Error)[]> ReadManyAsync(
        PeerOperation operation, PeerItem[] items, CancellationToken cancellationToken)
    {
        // As in ReadOneAsync, create the change tokens before checking for writes.
        PeerItem.AssignSlots(items, router.LocalGroup.SlotMapping);
        NearCacheCoordinator? nearCache = router.LocalGroup.NearCache;
        EntryChangeToken?[] changeTokens =
            Array.ConvertAll(items, item => item.IsForL1 ? nearCache?.CreateChangeToken(item.Key) : null);
        var readLeases = new HeldReadLease?[items.Length];
        RoutedRequest call = router.CreateRequest(operation, items);
        call.ReadLeases = readLeases;
        call.ReadsNearCache = false;
        bool[] isStableLocalKey = Array.ConvertAll(
            items, item => call.View.IsServing(item.Key.Slot) && nearCache?.IsWriteInProgress(item.Key) == false);
        long sentAt = node.Time.Now;
        long sentAtEntryTime = node.GetEntryTime(sentAt);
        PendingRemovals pending = router.LocalGroup.Invalidator.PendingRemovals;

        ItemOutcome[] outcomes = await SendManyAsync(call, cancellationToken);
        var results = new (L2Result, CacheException?)[items.Length];
        for (int i = 0; i < results.Length; i++)
        {
            EntryChangeToken? changeToken = isStableLocalKey[i] || readLeases[i] is not null ? changeTokens[i] : null;
            PeerResult result = outcomes[i].Result;
            if (changeToken is not null && readLeases[i] is null)
            {
                result = router.LocalGroup.KeyReader.AddTags(items[i].Key, result);
            }
            changeToken?.Grant(result, readLeases[i], sentAt, sentAtEntryTime);
            (L2Result reply, CacheException? error) =
                CheckRemovals(operation, pending, items[i].Key, result, changeToken);
            results[i] = (reply, FailureMapper.GetReadError(outcomes[i]) ?? error);
        }

        return results;
    }

    // As in ReadLikeBytesAsync, loads that ask for no copy can share a frame and use the near cache.
    private async ValueTask<ItemOutcome[]> SendManyAsync(RoutedRequest call, CancellationToken token)
    {
        if (call.Operation is not PeerOperation.Load || Array.Exists(call.Items, static item => item.IsForL1))
        {
            router.LocalGroup.Counters.Gets.Add(call.Items.Length);
            return await router.ExecuteBatchAsync(call, token);
        }

        BatchItem[] items = Array.ConvertAll(call.Items, static item => new BatchItem(item, item.Key));
        List<int> indexes = [.. Enumerable.Range(0, items.Length)];
        ForwardResult sent = await router.Frames.SendBatchAsync(call.Operation, items, indexes, call.Deadline, token);
        return sent.IsAnsweredByFrames ? Array.ConvertAll(items, static item => item.Outcome) : sent.Outcomes;
    }

    private static (L2Result Result, CacheException? Error) CheckRemovals(
        PeerOperation operation,
        PendingRemovals pending,
        in CacheKey key,
        in PeerResult result,
        EntryChangeToken? changeToken)
    {
        // The owner sends an entry's tags only with the permission to cache the entry.
        byte[]? tags = result.NearCacheMilliseconds > 0 ? changeToken?.Tags : null;
        return CheckRemovals(operation is PeerOperation.Load, pending, key, ToResult(result, changeToken), tags);
    }

    private static (L2Result Result, CacheException? Error) CheckRemovals(
        bool loads, PendingRemovals pending, in CacheKey key, in L2Result reply, byte[]? tags)
    {
        if ((reply.Entry is null && !loads) || !pending.MayAffect(key, tags)) return (reply, null);

        // No load may stand in for a hit with unknown tags, which can be a written value that no removal concerns.
        var error =
            new CacheException(CacheFailure.OwnerUnreachable, "The entry's failed removal has not been replayed yet.");
        bool mayBeWritten = tags is null && reply.Entry is { Status: CacheEntryStatus.Hit or CacheEntryStatus.Stale };
        return loads && !mayBeWritten ? (reply with { Rejection = error }, null) : (reply, error);
    }

    private static L2Result ToResult(in PeerResult result, EntryChangeToken? changeToken)
    {
        CacheEntry? entry = result.Status is PeerStatus.NotFound
            ? null
            : new CacheEntry
            {
                Bytes = result.Value,
                Flags = result.Flags,
                ContentType = result.ContentType,
                Version = result.Version,
                TimeToLive = ItemMapper.ToTimeSpan(result.TimeToLive),
                CacheStatus = result.CacheStatus,
            };
        return new L2Result(entry, result.Status is PeerStatus.Found, result.IsExpired, result.Bytes, changeToken)
        {
            LoadLease = (result.Detail as LoadLeaseGrant)?.Token ?? 0,
        };
    }
}

/// <summary>The arguments of <see cref="L2Cache.ReadAsync"/>.</summary>
/// <param name="Key">The key to read.</param>
/// <param name="IsForL1">Whether to request permission to cache the entry, even if the key is rarely read.</param>
internal readonly record struct L2Request(CacheKey Key, bool IsForL1)
{
    /// <summary>The version and flags of the entry that the caller already has, if any.</summary>
    public (ulong Version, uint Flags)? Copy { get; init; }

    /// <summary>
    /// Whether the group's loader runs for a missing key. The caller must then check the result's
    /// <see cref="L2Result.Rejection"/>.
    /// </summary>
    public bool Loads { get; init; }

    /// <summary>Whether the caller has already looked the key up during the same call.</summary>
    public bool IsRepeated { get; init; }

    /// <inheritdoc cref="PeerItem.WantsLoadLease"/>
    public bool WantsLoadLease { get; init; }

    /// <summary>Combines the read with those of other keys. Null for a single key.</summary>
    public LoadBatchMember? Batch { get; init; }
}

/// <summary>The result of <see cref="L2Cache.ReadAsync"/>.</summary>
/// <param name="Entry">The owner's entry, or null if it has none.</param>
/// <param name="HasValue">False if there is no entry, or if the reader already has the entry's value.</param>
/// <param name="IsExpired">Whether a clear has expired the entry, so that only fail-safe may return it.</param>
/// <param name="Size">The size of the value and its tags, in bytes.</param>
/// <param name="ChangeToken">The token under which the result may be cached in L1, or null if it must not be.</param>
internal readonly record struct L2Result(
    CacheEntry? Entry, bool HasValue, bool IsExpired, long Size, EntryChangeToken? ChangeToken)
{
    /// <summary>The token of the load lease that the reader must use or release, or 0 if none was granted.</summary>
    public ulong LoadLease { get; init; }

    /// <summary>
    /// The error to throw unless the reader loads the key itself, because a pending removal may apply to the result of
    /// a read that <see cref="L2Request.Loads"/>. Null if the result is usable.
    /// </summary>
    public CacheException? Rejection { get; init; }
}
