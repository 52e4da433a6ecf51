using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.NearCaching.Leases;
using Pinyon.Requests;

namespace Pinyon.FrontEnds;

/// <summary>
/// Exposes a group as the distributed tier (L2) of an in-process object cache (L1). Reads return a change token that
/// indicates how long the L1 object remains valid.
/// </summary>
internal sealed class L2Cache(RequestRouter router, NodeContext node)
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

    /// <inheritdoc cref="StartGate.ExtendTimeout"/>
    public TimeSpan ExtendTimeout(TimeSpan timeout) => node.StartGate.ExtendTimeout(timeout);

    /// <inheritdoc cref="NodeContext.HasLocalCache"/>
    public bool AllowsL1 => node.HasLocalCache;

    public GroupCounters Counters => router.LocalGroup.Counters;

    public IReadRecorder Analyzer => router.LocalGroup.Analyzer;

    /// <summary>The group's staleness audit, or null if it is turned off.</summary>
    public IStalenessAuditor? Auditor { get; init; }

    /// <summary>
    /// The group's invalidation watermarks: the versions up to which clears and tag removals have invalidated entries.
    /// Every member has them, including members that own no keys.
    /// </summary>
    public IWatermarks Watermarks { get; } = router.LocalGroup.Watermarks;

    /// <summary>Logs at the debug level that the caller runs its own factory for a key.</summary>
    public void LogLoad(in CacheKey key)
    {
        if (node.RequestLog.IsEnabled) node.RequestLog.LogLoad(router.LocalGroup.Name, key.Bytes.Span);
    }

    /// <summary>Reads an entry from its owner.</summary>
    /// <param name="key">The key to read.</param>
    /// <param name="copy">The version and flags of the entry that the caller already has, if any.</param>
    /// <param name="isForL1">Whether to request permission to cache the entry, even if the key is rarely read.</param>
    /// <param name="isRepeated">Whether the caller has already looked the key up during the same call.</param>
    /// <param name="batch">Combines the read with those of other keys. Null for a single key.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <exception cref="CacheException">The request to the key's owner failed.</exception>
    public ValueTask<L2Result> ReadAsync(
        CacheKey key,
        (ulong Version, uint Flags)? copy,
        bool isForL1,
        bool isRepeated,
        BatchMember? batch,
        CancellationToken cancellationToken)
    {
        CachedCopy? detail = copy is { } known ? new CachedCopy(known.Version, known.Flags) : null;
        var item = new PeerItem(key) { Detail = detail, IsForL1 = isForL1, IsRepeated = isRepeated };
        return batch is null ? ReadOneAsync(item, cancellationToken) : ReadInBatchAsync(batch, item, cancellationToken);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<L2Result> ReadOneAsync(PeerItem item, CancellationToken cancellationToken)
    {
        // If this node owns the key and no write to it is in progress, the caller may cache the result without a read
        // lease from another member. Create the change token first, and check for writes second. A write that starts
        // after the check increments the key's change counter before it is applied, which invalidates the token.
        router.LocalGroup.Counters.Gets.Add(1);
        NearCacheCoordinator? nearCache = item.IsForL1 ? router.LocalGroup.NearCache : null;
        CacheKey key = item.Key.WithHashTags(router.LocalGroup.UsesHashTags);
        EntryChangeToken? changeToken = nearCache?.CreateChangeToken(key);
        RoutedRequest call = router.CreateRequest(PeerOperation.Get, [item]);
        bool isStableLocalKey = call.View.IsServing(key.Slot) && nearCache?.IsWriteInProgress(key) == false;
        long sentAt = node.Time.Now;
        long sentAtEntryTime = node.GetEntryTime(sentAt);

        PeerResult result = await router.ExecuteAsync(call, cancellationToken);
        if (result.Type is not EntryType.String) throw FailureMapper.CreateWrongTypeException();
        if (changeToken is null || (!isStableLocalKey && call.ReadLease is null)) return ToResult(result, null);
        if (call.ReadLease is null) result = router.LocalGroup.KeyReader.AddTags(key, result);
        changeToken.Grant(result, call.ReadLease, sentAt, sentAtEntryTime);
        return ToResult(result, changeToken);
    }

    private async ValueTask<L2Result> ReadInBatchAsync(BatchMember batch, PeerItem item, CancellationToken token)
    {
        (L2Result result, CacheException? error) =
            await batch.SubmitAsync(BatchStepKind.Preparation, ReadManyAsync, item, token);
        return error is null ? result : throw error;
    }

    private async ValueTask<(L2Result Result, CacheException? Error)[]> ReadManyAsync(
        PeerItem[] items, CancellationToken cancellationToken)
    {
        // As in ReadOneAsync, create the change tokens before checking for writes.
        router.LocalGroup.Counters.Gets.Add(items.Length);
        PeerItem.AssignSlots(items, router.LocalGroup.UsesHashTags);
        NearCacheCoordinator? nearCache = router.LocalGroup.NearCache;
        EntryChangeToken?[] changeTokens =
            Array.ConvertAll(items, item => item.IsForL1 ? nearCache?.CreateChangeToken(item.Key) : null);
        var leases = new HeldLease?[items.Length];
        RoutedRequest call = router.CreateRequest(PeerOperation.Get, items);
        call.ReadLeases = leases;
        bool[] isStableLocalKey = Array.ConvertAll(
            items, item => call.View.IsServing(item.Key.Slot) && nearCache?.IsWriteInProgress(item.Key) == false);
        long sentAt = node.Time.Now;
        long sentAtEntryTime = node.GetEntryTime(sentAt);

        ItemOutcome[] outcomes = await router.ExecuteBatchAsync(call, cancellationToken);
        var results = new (L2Result, CacheException?)[items.Length];
        for (int i = 0; i < results.Length; i++)
        {
            EntryChangeToken? changeToken = isStableLocalKey[i] || leases[i] is not null ? changeTokens[i] : null;
            PeerResult result = outcomes[i].Result;
            if (changeToken is not null && leases[i] is null)
            {
                result = router.LocalGroup.KeyReader.AddTags(items[i].Key, result);
            }
            changeToken?.Grant(result, leases[i], sentAt, sentAtEntryTime);
            results[i] = (ToResult(result, changeToken), FailureMapper.GetReadError(outcomes[i]));
        }

        return results;
    }

    private static L2Result ToResult(in PeerResult result, EntryChangeToken? changeToken)
    {
        CacheEntry? entry = result.Status is PeerStatus.NotFound
            ? null
            : new CacheEntry
            {
                Bytes = result.Value,
                Flags = result.Flags,
                Version = result.Version,
                TimeToLive = ItemMapper.ToTimeSpan(result.TimeToLive),
            };
        return new L2Result(entry, result.Status is PeerStatus.Found, result.IsExpired, result.Bytes, changeToken);
    }
}

/// <summary>The result of <see cref="L2Cache.ReadAsync"/>.</summary>
/// <param name="Entry">The owner's entry, or null if it has none.</param>
/// <param name="HasValue">False if there is no entry, or if the reader already has the entry's value.</param>
/// <param name="IsExpired">Whether a clear has expired the entry, so that only fail-safe may return it.</param>
/// <param name="Size">The size of the value and its tags, in bytes.</param>
/// <param name="ChangeToken">The token under which the result may be cached in L1, or null if it must not be.</param>
internal readonly record struct L2Result(
    CacheEntry? Entry, bool HasValue, bool IsExpired, long Size, EntryChangeToken? ChangeToken);
