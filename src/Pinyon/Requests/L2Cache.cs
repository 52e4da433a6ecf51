using System.Runtime.CompilerServices;
using Pinyon.Cluster;
using Pinyon.Diagnostics;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.NearCaching;
using Pinyon.NearCaching.Leases;

namespace Pinyon.Requests;

/// <summary>
/// Exposes a group as the distributed tier (L2) of an in-process object cache (L1). Reads return a change token that
/// indicates how long the L1 object remains valid.
/// </summary>
internal sealed class L2Cache(RequestRouter router, ViewPublisher views, NodeContext node)
{
    private readonly Broadcaster _broadcaster = new(router.LocalGroup, views, node);

    public NodeContext Node => node;

    /// <inheritdoc cref="StartGate.ExtendTimeout"/>
    public TimeSpan ExtendTimeout(TimeSpan timeout) => node.StartGate.ExtendTimeout(timeout);

    public GroupCounters Counters => router.LocalGroup.Counters;

    /// <inheritdoc cref="Loading.Leases.LoadLeaseTable.LoadTimeoutMilliseconds"/>
    public long LoadTimeoutMilliseconds => router.LocalGroup.LoadLeases.LoadTimeoutMilliseconds;

    /// <summary>
    /// The group's invalidation watermarks: the versions up to which clears and tag removals have invalidated entries.
    /// Every member has them, including members that own no keys.
    /// </summary>
    public InvalidationWatermarks Watermarks { get; } = router.LocalGroup.Watermarks;

    /// <summary>
    /// Reads an entry from its owner, and requests permission to cache it in L1 even if the key is rarely read.
    /// </summary>
    /// <param name="item">The key, with the version and flags of the entry that the caller already has, if any.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <returns>
    /// The result (found, unchanged or not found) and a change token. If the token is null, the result must not be
    /// cached.
    /// </returns>
    /// <exception cref="CacheException">The request to the key's owner failed.</exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<(PeerResult Result, EntryChangeToken? Permit)> ReadAsync(
        PeerItem item, CancellationToken cancellationToken)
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
        if (changeToken is null || (!isStableLocalKey && call.ReadLease is null)) return (result, null);
        if (call.ReadLease is null) result = router.LocalGroup.AddTags(key, result);
        changeToken.Grant(result, call.ReadLease, sentAt, sentAtEntryTime);
        return (result, changeToken);
    }

    /// <summary>Reads several entries like <see cref="ReadAsync"/>, with one request per owner.</summary>
    public async Task<L2Result[]> ReadManyAsync(PeerItem[] items, CancellationToken cancellationToken)
    {
        // As in ReadAsync, create the change tokens before checking for writes.
        router.LocalGroup.Counters.Gets.Add(items.Length);
        router.LocalGroup.AssignSlots(items);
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
        var results = new L2Result[items.Length];
        for (int i = 0; i < results.Length; i++)
        {
            EntryChangeToken? changeToken = isStableLocalKey[i] || leases[i] is not null ? changeTokens[i] : null;
            PeerResult result = outcomes[i].Result;
            if (changeToken is not null && leases[i] is null) result = router.LocalGroup.AddTags(items[i].Key, result);
            changeToken?.Grant(result, leases[i], sentAt, sentAtEntryTime);
            results[i] = new L2Result(result, FailureMapper.GetReadError(outcomes[i]), changeToken);
        }

        return results;
    }

    /// <summary>Executes one operation on several keys, with one request per owner.</summary>
    public async Task<L2Result[]> ExecuteManyAsync(
        PeerOperation operation, PeerItem[] items, CancellationToken cancellationToken)
    {
        ItemOutcome[] outcomes = await router.ExecuteAsync(operation, items, cancellationToken);
        return Array.ConvertAll(outcomes, static outcome => new L2Result(outcome.Result, outcome.Error));
    }

    /// <inheritdoc cref="RequestRouter.ExecuteAsync(PeerOperation, PeerItem, CancellationToken)"/>
    public ValueTask<PeerResult> ExecuteAsync(
        PeerOperation operation, PeerItem item, CancellationToken cancellationToken) =>
        router.ExecuteAsync(operation, item, cancellationToken);

    /// <summary>Invalidates the entries with a tag, or the whole group, on all reachable members.</summary>
    /// <param name="tag">The tag to invalidate, or null to clear the whole group.</param>
    /// <param name="cancellationToken">Cancels waiting for the result.</param>
    /// <exception cref="CacheException">The operation failed on some members, which the message lists.</exception>
    public ValueTask ClearAsync(string? tag, CancellationToken cancellationToken) => tag is null
        ? _broadcaster.BroadcastAsync(PeerOperation.Clear, default, router.CreateDeadline(), cancellationToken)
        : _broadcaster.BroadcastAsync(
            PeerOperation.RemoveTag, new PeerItem(tag), router.CreateDeadline(), cancellationToken);
}
