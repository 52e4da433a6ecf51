using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.FrontEnds;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// Runs the <c>HybridCache</c> factory for one missing key. First acquires the key's load lease, which is the
/// permission from the key's owner for one caller in the cluster to run its factory. Then renews the lease while the
/// factory runs, and sends the result to the owner. <see cref="ILoadLeases"/> sends the requests.
/// </summary>
/// <param name="flight">The shared state through which this instance's callers wait for the result.</param>
/// <param name="factory">The factory of the caller that started the load.</param>
/// <param name="initialLookup">
/// The result of the cache lookup that preceded the load. It may contain an expired entry for fail-safe.
/// </param>
/// <param name="components">The components of the cache.</param>
internal sealed class HybridLoadOperation<T>(
    LocalFlight flight,
    Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
    TieredLookupResult<T> initialLookup,
    HybridCacheComponents components)
{
    private readonly HybridCall _call = flight.Call;
    private readonly TieredReader _tiers = components.Tiers;
    private readonly ILoadLeases _leases = components.Group.Api.Leases;
    private readonly CancellationToken _cancellation = flight.Cancellation.Token;
    private readonly ulong _startVersion = components.Tiers.L2.NextVersion();
    private readonly bool _isRefresh = initialLookup.IsHit;
    private readonly EntryDependencies? _dependencies = components.CreateDependencies();
    private TieredLookupResult<T> _lastLookup = initialLookup;
    private volatile bool _hasTimedOut;

    /// <summary>This load's lease: the permission from the key's owner to run the factory.</summary>
    private LoadLeaseHandle Lease =>
        field ??= new(_call.Key) { Batch = _call.Batch, Disposed = components.Disposed, OnError = ReportClusterError };

    /// <summary>
    /// Starts the load. The returned task never throws: the waiting callers always receive either a value or an
    /// exception through the <see cref="LocalFlight"/>.
    /// </summary>
    public async Task StartAsync()
    {
        _call.Batch?.Resume();
        using ITimer timeoutTimer =
            components.Time.CreateTimer(OnTimeout, null, components.MaxFactoryTime, Timeout.InfiniteTimeSpan);
        using CancellationTokenRegistration disposal = components.Disposed.Register(flight.Cancel);
        LocalFlightResult<T> outcome;
        try
        {
            outcome = await LoadAsync();
        }
        catch (Exception exception)
        {
            Exception reason = ReportFailure(exception);
            // A cancellation does not count as a failure of the load.
            if (_cancellation.IsCancellationRequested) await _leases.AbandonAsync(Lease);
            else await _leases.FailAsync(Lease);
            flight.ValidThroughSequence = long.MaxValue;
            outcome = new LocalFlightResult<T>(default!, null, ExceptionDispatchInfo.Capture(reason));
        }

        if (_dependencies?.Combine() is { IsUnshareable: true, Notice: { } notice })
        {
            components.Notices.Report(_call.KeyText, notice);
            outcome = outcome with { Dependency = Dependency.Uncacheable with { Notice = notice } };
        }

        _call.Batch?.Pause();
        components.Flights.Complete(flight, outcome);
    }

    private async ValueTask<LocalFlightResult<T>> LoadAsync()
    {
        // 1. Ask the key's owner for permission to run the factory (the load lease). If another caller has loaded
        //    the value in the meantime, return that value.
        if (await FindOrAcquireLeaseAsync())
        {
            Dependency dependency = _tiers.GetDependency(_call, _lastLookup.Entry!);
            return new LocalFlightResult<T>(_lastLookup.Value, _lastLookup.Entry) { Dependency = dependency };
        }

        // 2. Run the factory, and renew the load lease while it runs.
        PinyonEntryContext context = CreateContext();
        T value;
        try
        {
            // Attach a waiter that observes the factory's exception. This load can stop waiting early, and a later
            // exception would otherwise be reported as an unobserved task exception.
            Task<T> running = CallFactoryAsync(context);
            _ = running.CompletesWithinAsync(Timeout.InfiniteTimeSpan, components.Time, default).AsTask();
            value = await _leases.RenewUntilCompletedAsync(Lease, running, OnSuperseded, _cancellation);
        }
        catch (Exception exception) when (CanUseFailSafe)
        {
            ReportFailure(exception);
            return await FailSafeAsync(_lastLookup.Entry!);
        }

        // 3. Store the value, using the entry options of the call and any changes that the factory made to them.
        //    The value's version dates from before the factory ran, so the watermark of a tag that was removed in the
        //    meantime rejects the value, although the factory's tags were not known then.
        HybridCall call = _call with
        {
            Options = context.EffectiveOptions,
            Tags = context.Tags.Count == 0 ? _call.Tags : [.. _call.Tags ?? [], .. context.Tags],
        };
        var lifetime = EntryLifetime.Create(call, context, _tiers.Now);
        if (context.CombineDependencies() is { IsUnshareable: false, Notice: { } notice })
        {
            components.Notices.Report(_call.KeyText, notice);
        }

        return _lastLookup.Marker is { } marker && !context.IsOmitted
            ? await StoreUnderMarkerAsync(call, value, lifetime, marker)
            : await StoreAsync(call, value, lifetime, context.IsOmitted);
    }

    private bool CanUseFailSafe => HasFailSafeValue && (_hasTimedOut || !_cancellation.IsCancellationRequested);

    private bool HasFailSafeValue =>
        _call.Options.IsFailSafeEnabled is true && !_isRefresh && _lastLookup.HasFailSafeValue(_tiers.Now);

    // Whether the key's owner still stores the entry that was found by the last cache lookup. When the owner permits a
    // load, it reports whether it has an entry. That is the same entry only if the lookup read it from the cluster,
    // because only then has the owner compared the two versions.
    private bool OwnerHasLastEntry =>
        Lease.HasEntry && _call.ReadsCluster && _lastLookup.Entry is { Private: null };

    /// <summary>
    /// Asks the key's owner for permission to run the factory (the load lease), and waits until it is granted or
    /// another caller has loaded the value.
    /// </summary>
    /// <returns>
    /// True if the value was found in the cache. False if the factory has to run, either with a load lease or, if the
    /// cluster is disabled or unreachable, without one.
    /// </returns>
    private async ValueTask<bool> FindOrAcquireLeaseAsync()
    {
        Lease.Token = _lastLookup.LoadLease;
        if (Lease.Token != 0) return false;

        // If the call bypasses the cluster and the key's L1 entry has changed since the first lookup, look up the key
        // again: another load may just have finished. For all other calls, the key's owner makes this check.
        bool bypassesCluster = !_call.WritesCluster || !_call.ReadsCluster;
        if (bypassesCluster && _tiers.L1.Find(_call.KeyText) != _lastLookup.Entry && await LookupAgainAsync())
        {
            return true;
        }

        if (!TryPrepareLeaseRequest()) return false;
        try
        {
            if (!await _leases.AcquireAsync(Lease, ShouldRetryAsync, _cancellation)) return _lastLookup.IsHit;

            // Forget the expired entry from the earlier lookup unless the owner still stores it. The key may have been
            // removed since then, and fail-safe must not bring a removed value back.
            if (!OwnerHasLastEntry) _lastLookup = default;
        }
        catch (Exception error) when (error is not OperationCanceledException || !_cancellation.IsCancellationRequested)
        {
            ReportClusterError(error);
        }

        return false;
    }

    private async ValueTask<bool> ShouldRetryAsync(bool hasEntry)
    {
        if (!hasEntry) return TryPrepareLeaseRequest();

        await Task.Yield(); // Move off the thread that stored the other caller's value.
        return !await LookupAgainAsync() && TryPrepareLeaseRequest();
    }

    // Returns false if the cluster is disabled or unreachable, or if each instance creates its own object.
    private bool TryPrepareLeaseRequest()
    {
        if (!_call.WritesCluster || _lastLookup.Kind is HybridCacheEventKind.ClusterFailed) return false;
        if (_lastLookup.Marker is not null) return false;

        flight.ValidThroughSequence = components.Flights.LastSequence;
        Lease.ReplacedVersion = _call.ReadsCluster ? _lastLookup.Version : null;
        return true;
    }

    private async ValueTask<bool> LookupAgainAsync()
    {
        flight.ValidThroughSequence = components.Flights.LastSequence;
        _lastLookup = await _tiers.LookupAsync<T>(_call, isRepeated: true, wantsLoadLease: false, _cancellation);
        return _lastLookup.IsHit;
    }

    private PinyonEntryContext CreateContext() =>
        _lastLookup.Entry is { ReloadInfo: { OffersStaleValue: true } last } entry && entry.TryRead(out T value)
            ? new(_call.Options)
            {
                Dependencies = _dependencies,
                HasStaleValue = true,
                StaleValue = value,
                StaleTags = last.Tags,
                ETag = last.ETag,
                LastModified = last.LastModified,
            }
            : new(_call.Options) { Dependencies = _dependencies };

    private async Task<T> CallFactoryAsync(PinyonEntryContext context)
    {
        // Yield before calling the factory, because the factory may block. The current thread may belong to a caller
        // that must be able to time out.
        await IoThread.LeaveAsync();
        _cancellation.ThrowIfCancellationRequested();
        using var running = FactoryScope.Enter(components, _call.KeyText, _dependencies);
        components.Events.Report(HybridCacheEventKind.Load, _call.KeyText, _call.Tags);
        _tiers.L2.LogLoad(_call.Key);
        long startedAt = components.Time.GetTimestamp();
        T value = await factory(context, _cancellation);
        _tiers.L2.Counters.LocalLoads.Add(1);

        // The key's owner counts the loads that have a lease.
        TimeSpan duration = components.Time.GetElapsedTime(startedAt);
        if (Lease.Token == 0) _tiers.L2.Analyzer.RecordLoad(_call.Key.Bytes.Span, duration, batchSize: 1);
        return value;
    }

    // Keeps new callers from joining this load. After the load timeout, the waiting callers may start a new load too.
    private void OnSuperseded(bool isOverdue)
    {
        components.Flights.Detach(flight);
        if (isOverdue) flight.CompletedOrOverdue.TrySetResult();
    }

    private ValueTask<LocalFlightResult<T>> FailSafeAsync(TypedL1Entry<T> stale)
    {
        components.Events.Report(HybridCacheEventKind.FailSafe, _call.KeyText, _call.Tags);
        var lifetime = EntryLifetime.ForFailSafe(stale.ReloadInfo!, stale.FailSafeEndsAt - _tiers.Now, _call.Options);
        return StoreAsync(_call, stale.TryRead(out T copy) ? copy : _lastLookup.Value, lifetime);
    }

    private async ValueTask<LocalFlightResult<T>> StoreAsync(
        HybridCall call, T value, EntryLifetime lifetime, bool isOmitted = false)
    {
        (TypedL1Entry<T>? entry, CacheValue? item, T cachedValue) =
            isOmitted ? (null, null, value) : Serialize(call, value, lifetime, _tiers.Now);
        long lastSequence = components.Flights.LastSequence;
        ulong version = Lease.Token == 0 ? _startVersion : Lease.Token;
        // Without a lease, nothing has told this load of a removed prefix that the node has forgotten since.
        bool isCurrent = !_call.WritesCluster && version > _tiers.L2.Watermarks.Forgotten.Version;
        if (item is { } payload && call.WritesCluster)
        {
            isCurrent |= await StoreInTiersAsync(call, entry!, payload, lifetime, version);
        }
        else if (Lease.Token != 0)
        {
            isCurrent = await _leases.AbandonAsync(Lease, releasesAllWaiters: item is null, lifetime.Tags);
        }

        if (entry is null && !isOmitted) await RemoveOlderEntryAsync(call);

        bool writesL1Only = !call.WritesCluster && call.WritesL1;
        if (isCurrent && item is not null && writesL1Only)
        {
            isCurrent =
                components.Flights.TryStore(flight, () => _tiers.StorePrivate(call, entry!, lifetime, version));
        }

        _tiers.L1.ReportEvictions();
        if (isCurrent && !_tiers.IsInvalidated(call.Key, lifetime, version)) flight.ValidThroughSequence = lastSequence;
        bool isCacheable = (item is not null || isOmitted) && (call.WritesCluster || call.WritesL1);
        return new LocalFlightResult<T>(cachedValue, entry)
        {
            IsOmitted = isOmitted,
            Dependency = GetDependency(call, entry, lifetime, isCacheable),
        };
    }

    // A lazy navigation or a deferred query reads data during serialization, when the entry's tags are already fixed.
    private (TypedL1Entry<T>? Entry, CacheValue? Item, T Value) Serialize(
        HybridCall call, T value, in EntryLifetime lifetime, long now)
    {
        EntryDependencies? lateReads = components.CreateDependencies();
        using FactoryScope? scope = lateReads is null ? null : FactoryScope.Enter(components, [], lateReads);
        var serialized = _tiers.Serializer.Serialize(call, value, lifetime, now);
        if (lateReads?.Combine() is null or { Tags: [], IsUnshareable: false }) return serialized;

        _dependencies!.Add(Dependency.Unshareable(
            "late_query",
            "Serializing the value ran a query. Load all data inside the factory, with ToList, Include or Select."));
        return serialized with { Item = null };
    }

    private Dependency GetDependency(HybridCall call, L1Entry? entry, in EntryLifetime lifetime, bool isCacheable)
    {
        if (!isCacheable) return Dependency.Uncacheable with { Tags = lifetime.Tags };
        return entry is null
            ? new Dependency(lifetime.Tags, _tiers.Now + lifetime.FreshPeriod)
            : _tiers.GetDependency(call, entry);
    }

    // Returns whether the key's owner has stored the value. In an outage, the value is still stored in L1.
    private async ValueTask<bool> StoreInTiersAsync(
        HybridCall call, L1Entry entry, CacheValue payload, EntryLifetime lifetime, ulong version)
    {
        if (call.WritesL1 && _tiers.L1.CanStore(entry.Size)) Lease.ChangeToken = CreateChangeToken();
        bool isStored = Lease.Token != 0 && await _leases.CompleteAsync(Lease, payload);
        if (!isStored && (!_tiers.IsInOutage || _tiers.IsInvalidated(call.Key, lifetime, version))) return false;

        // Replacing this instance's earlier copy invalidates the token. Without a grant, a new one serves in an outage.
        if (isStored && Lease.ChangeToken is { IsInvalidated: true }) Lease.ChangeToken = CreateChangeToken();
        components.Flights.TryStore(flight, () => _tiers.StoreInL1(call, entry, version, Lease.ChangeToken));
        return isStored;

        EntryChangeToken? CreateChangeToken() =>
            _tiers.L2.CreateChangeToken(call.Key, version, lifetime.Tags, flight.StartTime);
    }

    // Caches the object as this instance's copy of a marker that was read before the factory ran.
    private async ValueTask<LocalFlightResult<T>> StoreUnderMarkerAsync(
        HybridCall call, T value, EntryLifetime lifetime, EntryMarker marker)
    {
        long now = _tiers.Now;
        long remaining = marker.ExpiresAt - now + (lifetime.ReloadInfo?.FailSafePeriod ?? 0);
        lifetime = lifetime with
        {
            TimeToLive = Math.Clamp(remaining, 0, lifetime.TimeToLive),
            Tags = TagList.Fit([.. marker.Tags, .. lifetime.Tags]),
        };
        (TypedL1Entry<T>? entry, CacheValue? item, value) = Serialize(call, value, lifetime, now);
        Dependency dependency = GetDependency(call, entry, lifetime, isCacheable: item is not null);
        var result = new LocalFlightResult<T>(value, entry) { Dependency = dependency };
        if (item is null) return result;

        if (lifetime.Tags.SequenceEqual(marker.Tags, StringComparer.Ordinal))
        {
            entry!.Checksum = 0;
            components.Flights.TryStore(
                flight, () => _tiers.StoreInL1(call, entry, marker.Version, marker.ChangeToken));
            _tiers.L1.ReportEvictions();
        }
        else
        {
            // The marker lacks a tag of this object, which may have been removed meanwhile. Prepare for the next load.
            await TryReplaceAsync(marker, EntryMarker.CreateValue(marker.Header.TypeId, lifetime));
        }

        return result;
    }

    private async Task TryReplaceAsync(EntryMarker marker, CacheValue value)
    {
        try
        {
            var ifUnchanged = WriteCondition.IfVersion(marker.Version);
            await components.Group.TrySetAsync(_call.Key, value, ifUnchanged, _cancellation);
        }
        catch (CacheException exception)
        {
            ReportClusterError(exception);
        }
    }

    // Removes the entry that the loaded value would have replaced if it could be serialized.
    private async ValueTask RemoveOlderEntryAsync(HybridCall call)
    {
        components.Flights.TryStore(flight, () => _tiers.L1.Remove(_tiers.L1.Find(call.KeyText)));
        if (!Lease.HasEntry || !call.WritesCluster) return;
        try
        {
            await (Lease.ReplacedVersion is { } version
                ? components.Group.RemoveAsync(call.Key, version, components.Disposed)
                : components.Group.RemoveAsync(call.Key, components.Disposed));
        }
        catch (CacheException exception)
        {
            ReportClusterError(exception);
        }
    }

    private void ReportClusterError(Exception exception)
    {
        if (components.Disposed.IsCancellationRequested) return;

        bool isTooLarge = exception is CacheException { Failure: CacheFailure.TooLarge };
        HybridCacheEventKind kind = isTooLarge ? HybridCacheEventKind.TooLarge : HybridCacheEventKind.ClusterFailed;
        components.Events.Report(kind, _call.KeyText, _call.Tags, exception);
    }

    private void OnTimeout(object? state)
    {
        _hasTimedOut = true;
        flight.Cancel();
    }

    /// <summary>Counts and reports a failed load, unless it was merely cancelled.</summary>
    /// <returns>The exception to throw to the callers that wait for the load.</returns>
    private Exception ReportFailure(Exception exception)
    {
        if (components.Disposed.IsCancellationRequested) return new ObjectDisposedException(nameof(HybridCache));
        if (!_hasTimedOut && _cancellation.IsCancellationRequested) return exception;
        _tiers.L2.Counters.LocalLoadErrors.Add(1);
        if (_hasTimedOut)
        {
            components.Events.Report(HybridCacheEventKind.FactoryTimedOut, _call.KeyText, _call.Tags);
            return new TimeoutException(
                $"'{_call.KeyText}' was not loaded within {nameof(PinyonHybridCacheOptions.MaxFactoryTime)}, "
                + $"{components.MaxFactoryTime.TotalSeconds} s.");
        }

        components.Events.Report(HybridCacheEventKind.FactoryFailed, _call.KeyText, _call.Tags, exception);
        return exception;
    }
}

/// <summary>The result of a single-flight load: either a value or an exception.</summary>
/// <param name="Value">The loaded object, which is returned to the caller that started the load.</param>
/// <param name="Entry">
/// The cache entry from which the other waiting callers get their own copies of the value, or null if the value cannot
/// be copied.
/// </param>
/// <param name="Error">The exception that the load failed with, or null if the load succeeded.</param>
internal sealed record LocalFlightResult<T>(T Value, TypedL1Entry<T>? Entry, ExceptionDispatchInfo? Error = null)
{
    /// <summary>Whether the load was part of a batch whose factory returned no value for the key.</summary>
    public bool IsOmitted { get; init; }

    /// <summary>The dependency of a factory that receives this result from a nested call.</summary>
    public Dependency Dependency { get; init; } = Dependency.Uncacheable;

    public T GetValue(bool isInitiator)
    {
        Error?.Throw();
        return !isInitiator && Entry is not null && Entry.TryRead(out T copy) ? copy : Value;
    }
}
