using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Loading;
using Pinyon.NearCaching;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// Stores the value of one <see cref="HybridLoadOperation{T}"/> in the cluster and in the in-process (L1) cache, and
/// decides which of the waiting callers may use it.
/// </summary>
/// <param name="flight">The shared state through which this instance's callers wait for the result.</param>
/// <param name="lease">The load lease, granted or not. Its error callback receives all failed requests.</param>
/// <param name="startVersion">A version from before the factory ran, for a value without a granted lease.</param>
/// <param name="dependencies">The factory's dependencies, or null if they are not tracked.</param>
/// <param name="components">The components of the cache.</param>
internal sealed class LoadResultWriter<T>(
    LocalFlight flight,
    LoadLeaseHandle lease,
    ulong startVersion,
    EntryDependencies? dependencies,
    HybridCacheComponents components)
{
    private readonly TieredReader _tiers = components.Tiers;
    private readonly LoadLeaseRequester _leases = components.Group.Api.Leases;

    /// <summary>Stores a value in the tiers that the call writes, and ends the load lease.</summary>
    /// <param name="call">The call, with the factory's changes to its options and tags.</param>
    /// <param name="value">The factory's value, or the expired value that fail-safe stores again.</param>
    /// <param name="lifetime">The time to live and the tags of the new entry.</param>
    /// <param name="isOmitted">Whether a batch factory returned no value for the key, so nothing is stored.</param>
    public async ValueTask<LocalFlightResult<T>> StoreAsync(
        HybridCall call, T value, EntryLifetime lifetime, bool isOmitted = false)
    {
        // 1. Serialize the value. Without an item, the value is not cached. Without an entry, it cannot be copied.
        SerializedValue<T> serialized =
            isOmitted ? new(null, null, value) : Serialize(call, value, lifetime, _tiers.Now);
        (HybridEntry<T>? entry, CacheValue? item, _) = serialized;
        long lastSequence = components.Flights.LastSequence;
        ulong version = lease.Token == 0 ? startVersion : lease.Token;

        // 2. End the lease, with or without the value. The owner replies whether the value is current, which means
        //    that no write or removal has superseded the load. A load that bypasses the cluster has no lease, so
        //    nothing has told it of a removed prefix that the node has forgotten since.
        bool isCurrent = !flight.Call.WritesCluster && version > _tiers.L2.Watermarks.Forgotten.Version;
        if (item is { } payload && call.WritesCluster)
        {
            bool isStored = await StoreInTiersAsync(call, entry!, payload, lifetime, version);
            if (isStored) serialized.Buffer?.Dispose();
            isCurrent |= isStored;
        }
        else if (lease.Token != 0)
        {
            isCurrent = await _leases.AbandonAsync(lease, releasesAllWaiters: item is null, lifetime.Tags);
        }

        // 3. Handle the values that the cluster does not store: those that cannot be serialized, and those for L1 only.
        if (entry is null && !isOmitted) await RemoveOlderEntryAsync(call);
        bool writesL1Only = !call.WritesCluster && call.WritesL1;
        if (isCurrent && item is not null && writesL1Only)
        {
            isCurrent = components.Flights.TryStore(flight, () => _tiers.StorePrivate(call, entry!, lifetime, version));
        }

        _tiers.ReportEvictions();

        // 4. If the value is current, let all callers that arrived before step 2 use it.
        if (isCurrent && !_tiers.IsInvalidated(call.Key, lifetime, version)) flight.ValidThroughSequence = lastSequence;
        bool isCacheable = (item is not null || isOmitted) && (call.WritesCluster || call.WritesL1);
        LocalFlightResult<T> result = isOmitted ? new OmittedFlight<T>() : new LoadedFlight<T>(serialized.Value, entry);
        return result with { Dependency = GetDependency(call, serialized, lifetime, isCacheable) };
    }

    /// <summary>Caches the object as this instance's copy of a marker that was read before the factory ran.</summary>
    public async ValueTask<LocalFlightResult<T>> StoreUnderMarkerAsync(
        HybridCall call, T value, EntryLifetime lifetime, EntryMarker marker)
    {
        long now = _tiers.Now;
        long remaining = marker.ExpiresAt - now + (lifetime.ReloadInfo?.FailSafePeriod ?? 0);
        lifetime = lifetime.Shorten(remaining) with { Tags = TagList.Fit([.. marker.Tags, .. lifetime.Tags]) };
        SerializedValue<T> serialized = Serialize(call, value, lifetime, now);
        (HybridEntry<T>? entry, CacheValue? item, _) = serialized;
        Dependency dependency = GetDependency(call, serialized, lifetime, isCacheable: item is not null);
        var result = new LoadedFlight<T>(serialized.Value, entry) { Dependency = dependency };
        if (item is null) return result;

        if (lifetime.Tags.SequenceEqual(marker.Tags, StringComparer.Ordinal))
        {
            entry!.Checksum = 0;
            components.Flights.TryStore(
                flight, () => _tiers.StoreInL1(call, entry, marker.Version, marker.ChangeToken));
            _tiers.ReportEvictions();
            return result;
        }

        // The marker lacks a tag of this object, which may have been removed meanwhile. Prepare for the next load.
        CacheValue newMarker = EntryMarker.CreateValue(marker.Header.TypeId, lifetime);
        try
        {
            var ifUnchanged = WriteCondition.IfVersion(marker.Version);
            await components.Group.TrySetAsync(call.Key, newMarker, ifUnchanged, flight.Cancellation.Token);
        }
        catch (CacheException exception)
        {
            lease.OnError?.Invoke(exception);
        }

        return result;
    }

    // A lazy navigation or a deferred query reads data during serialization, when the entry's tags are already fixed.
    private SerializedValue<T> Serialize(HybridCall call, T value, in EntryLifetime lifetime, long now)
    {
        EntryDependencies? lateReads = components.CreateDependencies();
        using FactoryScope? scope = lateReads is null ? null : FactoryScope.Enter(components, [], lateReads);
        SerializedValue<T> serialized = _tiers.Serializer.Serialize(call, value, lifetime, now, isLoaded: true);
        if (serialized.IsConsumed) serialized.ThrowIfFailed();
        if (ValueCodec<T>.IsBlazorView && dependencies is not null)
        {
            dependencies.Add(Dependency.Unshareable(
                "cache_view",
                "The content of a CacheView renders outside its factory, so no change could invalidate it. Cache its "
                + "data with HybridCache, or the whole page with the output cache."));
            return serialized with { Item = null };
        }

        if (lateReads?.Combine() is null or { Tags: [], IsUnshareable: false }) return serialized;

        dependencies!.Add(Dependency.Unshareable(
            "late_query",
            "Serializing the value ran a query. Load all data inside the factory, with ToList, Include or Select."));
        return serialized with { Item = null };
    }

    private Dependency GetDependency(
        HybridCall call, in SerializedValue<T> serialized, in EntryLifetime lifetime, bool isCacheable)
    {
        if (serialized.IsPrivate) return PrivateValue.Dependency with { Tags = lifetime.Tags };
        if (isCacheable && serialized.Entry is { } entry) return _tiers.GetDependency(call, entry);

        long expiresAt = isCacheable ? _tiers.Now + lifetime.FreshPeriod : 0;
        return new Dependency(lifetime.Tags, expiresAt) { Reads = dependencies?.Combine().Reads };
    }

    // Returns whether the key's owner has stored the value. In an outage, the value is still stored in L1.
    private async ValueTask<bool> StoreInTiersAsync(
        HybridCall call, HybridEntry entry, CacheValue payload, EntryLifetime lifetime, ulong version)
    {
        if (call.WritesL1 && _tiers.L1.CanStore(entry.Size)) lease.ChangeToken = CreateChangeToken();
        bool isStored = lease.Token != 0 && await _leases.CompleteAsync(lease, payload);
        if (!isStored && (!_tiers.IsInOutage || _tiers.IsInvalidated(call.Key, lifetime, version))) return false;

        // Replacing this instance's earlier copy invalidates the token. Without a grant, a new one serves in an outage.
        if (isStored && lease.ChangeToken is { IsInvalidated: true }) lease.ChangeToken = CreateChangeToken();
        components.Flights.TryStore(flight, () => _tiers.StoreInL1(call, entry, version, lease.ChangeToken));
        return isStored;

        EntryChangeToken? CreateChangeToken() =>
            _tiers.L2.CreateChangeToken(call.Key, version, lifetime.Tags, flight.StartTime);
    }

    // Removes the entry that the loaded value would have replaced if it could be serialized.
    private async ValueTask RemoveOlderEntryAsync(HybridCall call)
    {
        components.Flights.TryStore(flight, () => _tiers.L1.Remove(call.KeyText));
        if (!lease.HasEntry || !call.WritesCluster) return;
        try
        {
            await (lease.ReplacedVersion is { } version
                ? components.Group.RemoveAsync(call.Key, version, components.Disposed)
                : components.Group.RemoveAsync(call.Key, components.Disposed));
        }
        catch (CacheException exception)
        {
            lease.OnError?.Invoke(exception);
        }
    }
}

/// <summary>Marks a result as a mutable object without an equal copy, which no other caller may receive.</summary>
internal static class PrivateValue
{
    /// <summary>The dependency of such a result, which makes each waiting caller run its own factory.</summary>
    public static Dependency Dependency { get; } =
        Dependency.Unshareable("unequal_copy", "The value is mutable, and has no equal copy.");

    /// <summary>Returns the dependency of a factory that has read a result. Its own value may well be copied.</summary>
    public static Dependency ForOuterFactory(in Dependency result) =>
        result.Notice == Dependency.Notice ? result with { Notice = null } : result;
}
