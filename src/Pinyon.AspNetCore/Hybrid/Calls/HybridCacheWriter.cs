using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.Invalidation;
using Pinyon.NearCaching;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// The write path of <c>HybridCache</c>: sets, removes and expires entries. Before the key's owner acknowledges a
/// write, it invalidates the key in the L1 caches of all application instances.
/// </summary>
/// <remarks>
/// Every method throws a <see cref="CacheException"/> if the write failed and the old value may still be cached.
/// This instance no longer returns that value, and <see cref="RemovalReplayer"/> removes it as soon as possible.
/// While the application starts without its cluster, each write becomes such a removal, and does not throw.
/// </remarks>
internal sealed class HybridCacheWriter(HybridCacheComponents components)
{
    private readonly TieredReader _tiers = components.Tiers;
    private readonly CacheGroup _group = components.Group;
    private readonly RemovalReplayer _removals = components.Group.Api.Removals;

    /// <summary>
    /// Stores a value. If the new value cannot be cached, removes the key's old value instead, and throws unless the
    /// cause is the value's size or expiration.
    /// </summary>
    /// <exception cref="NotSupportedException">The value has no equal copy.</exception>
    public async ValueTask SetAsync<T>(HybridCall call, T value, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        var lifetime = EntryLifetime.Create(call, components.InspectWithoutFactory(value, call), _tiers.Now);
        SerializedValue<T> serialized = _tiers.Serializer.Serialize(call, value, lifetime, _tiers.Now, isLoaded: false);
        (HybridEntry<T>? entry, CacheValue? item, _) = serialized;
        if (item is not null && !call.WritesCluster)
        {
            await _tiers.L2.WaitForRemovalsAsync(lifetime.Tags);
            components.Flights.DetachAndWrite(
                call.KeyText, () => _tiers.StorePrivate(call, entry!, lifetime, _tiers.L2.NextVersion()));
        }
        else if (call.WritesCluster && await _removals.MustDeferAsync(CancellationToken.None))
        {
            // Each instance creates its own local-only objects, so the others keep theirs.
            if (!call.IsLocalOnly) _removals.RemoveLater(call.Key);
            RemoveFromL1(call);
            serialized.ThrowIfFailed();
            return;
        }
        else if (item is { } payload && await TrySetAsync(call, payload, cancellationToken) is { } version)
        {
            serialized.Buffer?.Dispose();
            EntryChangeToken? changeToken =
                _tiers.L2.CreateChangeToken(call.Key, version, lifetime.Tags, _tiers.NodeTime);
            components.Flights.DetachAndWrite(call.KeyText, () => _tiers.StoreInL1(call, entry!, version, changeToken));
        }
        else
        {
            if (call.WritesCluster) await RemoveEverywhereAsync(call, cancellationToken);
            else RemoveFromL1(call);
            if (call.WritesCluster || call.WritesL1) serialized.ThrowIfFailed();
            return;
        }

        _tiers.ReportEvictions();
        components.Events.Report(HybridCacheEventKind.Set, call.KeyText, call.Tags);
    }

    public async ValueTask RemoveAsync(HybridCall call, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        await RemoveEverywhereAsync(call, cancellationToken);
        components.Events.Report(HybridCacheEventKind.Removed, call.KeyText);
    }

    /// <summary>
    /// Marks an entry as expired, but retains its value so that fail-safe can still return it if the factory fails. An
    /// entry that was stored without fail-safe is removed.
    /// </summary>
    public async ValueTask ExpireAsync(HybridCall call, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        try
        {
            bool isShortened = await TryShortenToFailSafePeriodAsync(call, cancellationToken);
            if (!isShortened) await _removals.RemoveAsync(call.Key, cancellationToken);
        }
        finally
        {
            components.Flights.DetachAndWrite(
                call.KeyText, () => (_tiers.L1.Find(call.KeyText) as HybridEntry)?.Expire());
        }

        components.Events.Report(HybridCacheEventKind.Removed, call.KeyText);
    }

    public async ValueTask ExpireAllAsync(CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        await _removals.RemoveByTagAsync(TagList.Expired, cancellationToken);
        components.Events.Report(HybridCacheEventKind.Cleared, EntryTagValidator.WildcardTag);
    }

    private async ValueTask<ulong?> TrySetAsync(HybridCall call, CacheValue item, CancellationToken cancellationToken)
    {
        try
        {
            cancellationToken.ThrowIfCancellationRequested();
            return (await _group.TrySetAsync(call.Key, item, condition: default, cancellationToken)).Version;
        }
        catch (CacheException exception) when (exception.Failure is CacheFailure.TooLarge)
        {
            components.Events.Report(HybridCacheEventKind.TooLarge, call.KeyText, call.Tags, exception);
            return null;
        }
        catch (Exception exception) when (exception is CacheException or OperationCanceledException)
        {
            _removals.RemoveLater(call.Key);
            RemoveFromL1(call);
            throw;
        }
    }

    private async ValueTask<bool> TryShortenToFailSafePeriodAsync(HybridCall call, CancellationToken cancellationToken)
    {
        try
        {
            if (await _removals.MustDeferAsync(cancellationToken)) return false;
            if (await _group.GetIfPresentAsync(call.Key, cancellationToken) is not { } found) return false;
            if (!PayloadHeader.TryRead(found.Bytes, out PayloadHeader header, out _)) return false;
            long timeToLive = TimeMath.ToMilliseconds(found.TimeToLive);
            long remaining = Math.Min(header.ReloadInfo?.FailSafePeriod ?? 0, timeToLive);
            if (remaining <= 0) return false;

            var change = new ExpirationChange { TimeToLive = TimeSpan.FromMilliseconds(remaining) };
            var ifUnchanged = WriteCondition.IfVersion(found.Version);
            return (await _group.ChangeExpirationAsync(call.Key, change, ifUnchanged, cancellationToken)).IsStored;
        }
        catch (Exception exception) when (exception is CacheException or OperationCanceledException)
        {
            // Return false, so that the caller removes the entry instead. A removal can succeed where the conditional
            // update above failed, because only a removal is retried at a fallback node if its reply is lost.
            return false;
        }
    }

    private async Task RemoveEverywhereAsync(HybridCall call, CancellationToken cancellationToken)
    {
        try
        {
            await _removals.RemoveAsync(call.Key, cancellationToken);
        }
        finally
        {
            RemoveFromL1(call);
        }
    }

    private void RemoveFromL1(HybridCall call) =>
        components.Flights.DetachAndWrite(call.KeyText, () => _tiers.L1.Remove(call.KeyText));
}
