using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.Loading.Leases;
using Pinyon.Messages;
using Pinyon.Timing;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// Runs the factory for one missing key: acquires the key's load lease from the owner, renews the lease while the
/// factory runs, and stores the result with the lease. The owner's side of this protocol is
/// <see cref="LoadLeaseTable"/>.
/// </summary>
/// <param name="flight">The single flight through which this instance's callers wait for the result.</param>
/// <param name="factory">The factory of the caller that started the flight.</param>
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
    private readonly CancellationToken _cancellation = flight.Cancellation.Token;
    private readonly ulong _startVersion = components.NextVersion();
    private readonly bool _isRefresh = initialLookup.IsHit;
    private TieredLookupResult<T> _lastLookup = initialLookup;
    private volatile bool _hasTimedOut;

    /// <summary>
    /// The lease token that the key's owner granted for this load, or 0 if this load has no load lease.
    /// </summary>
    private ulong _leaseToken;

    private LoadLeaseFlags _grantFlags;

    /// <summary>
    /// Starts the load. The returned task never throws, and the flight is always completed with a value or an
    /// exception.
    /// </summary>
    /// <remarks>
    /// If the first caller has a synchronization context or a custom task scheduler, such as a Blazor circuit, the load
    /// moves to the thread pool so that other callers do not depend on that context. Under virtual time, the load has
    /// to stay on the current context.
    /// </remarks>
    public Task StartAsync()
    {
        bool hasCallerContext =
            SynchronizationContext.Current is not null || TaskScheduler.Current != TaskScheduler.Default;
        return components.Time == TimeProvider.System && hasCallerContext
            ? Task.Run(RunAsync, CancellationToken.None)
            : RunAsync();
    }

    /// <summary>Returns the flags with which the load lease is released after the load has thrown.</summary>
    private LoadLeaseFlags GetFailureFlags()
    {
        if (_cancellation.IsCancellationRequested) return LoadLeaseFlags.None;
        bool previousLoadFailed = _grantFlags.HasFlag(LoadLeaseFlags.Failed);
        return previousLoadFailed ? LoadLeaseFlags.Failed | LoadLeaseFlags.ReleaseAllWaiters : LoadLeaseFlags.Failed;
    }

    private async Task RunAsync()
    {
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
            LoadLeaseFlags flags = GetFailureFlags();
            if (_leaseToken != 0) await SendToOwnerAsync(PeerOperation.ReleaseLoadLease, CreateReleaseItem(flags));
            flight.ValidThroughSequence = long.MaxValue;
            outcome = new LocalFlightResult<T>(default!, null, ExceptionDispatchInfo.Capture(reason));
        }

        components.Flights.Complete(flight, outcome);
    }

    private async ValueTask<LocalFlightResult<T>> LoadAsync()
    {
        // 1. Acquire the load lease, or return the value that another caller has just loaded.
        if (await FindOrAcquireLeaseAsync()) return new LocalFlightResult<T>(_lastLookup.Value, _lastLookup.Entry);

        // 2. Run the factory, and renew the load lease while it runs.
        PinyonEntryContext context = CreateContext();
        T value;
        try
        {
            value = await RenewLeaseUntilCompletedAsync(CallFactoryAsync(context));
        }
        catch (Exception exception) when (CanUseFailSafe)
        {
            ReportFailure(exception);
            return await FailSafeAsync(_lastLookup.Entry!);
        }

        // 3. Store the value, with the entry options as the factory left them.
        HybridCall call = _call with { Options = context.EffectiveOptions };
        return await StoreAsync(call, value, EntryLifetime.Create(call.Options, call.Tags, context));
    }

    private bool CanUseFailSafe => HasFailSafeValue && (_hasTimedOut || !_cancellation.IsCancellationRequested);

    private bool HasFailSafeValue =>
        _call.Options.IsFailSafeEnabled is true && !_isRefresh && _lastLookup.HasFailSafeValue(_tiers.Now);

    // Whether the key's owner still stores the entry that this load last read. If a call reads from the cluster, the
    // owner grants the load lease only while its entry has the version that the caller saw.
    private bool OwnerHasLastEntry =>
        _grantFlags.HasFlag(LoadLeaseFlags.HasEntry) && _call.ReadsCluster && _lastLookup.Entry is { LocalOnly: null };

    /// <summary>Acquires the load lease from the key's owner, unless another caller loads the value first.</summary>
    /// <returns>
    /// True if the value was found in the cache. False if the factory has to run, either with a load lease or, if the
    /// cluster is disabled or unreachable, without one.
    /// </returns>
    private async ValueTask<bool> FindOrAcquireLeaseAsync()
    {
        // Single flight requires a second lookup before loading. The owner normally performs it, but for a call that
        // bypasses the cluster it has to happen here.
        bool bypassesCluster = !_call.WritesCluster || !_call.ReadsCluster;
        if (bypassesCluster && _tiers.L1.Find(_call.KeyText) != _lastLookup.Entry && await LookupAgainAsync())
        {
            return true;
        }

        while (_call.WritesCluster && _lastLookup.Kind is not HybridCacheEventKind.ClusterFailed)
        {
            _cancellation.ThrowIfCancellationRequested();
            flight.ValidThroughSequence = components.Flights.LastSequence;
            ulong knownVersion = _call.ReadsCluster ? _lastLookup.Version : LoadLeaseTable.AnyVersion;
            switch (await SendToOwnerAsync(
                PeerOperation.AcquireLoadLease, new PeerItem(_call.Key, ExpectedVersion: knownVersion)))
            {
                case null:
                    return false;
                case { Status: PeerStatus.LoadLeaseGranted } grant:
                    _leaseToken = grant.Version;
                    _grantFlags = (LoadLeaseFlags)grant.Flags;
                    // The previous entry may have been removed, so fail-safe must not store it again.
                    if (!OwnerHasLastEntry) _lastLookup = default;
                    return false;
                case { Status: PeerStatus.Found }:
                    await Task.Yield(); // Move off the thread that stored the other caller's value.
                    if (await LookupAgainAsync()) return true;
                    break;
            }
        }

        return false;
    }

    private async ValueTask<bool> LookupAgainAsync()
    {
        flight.ValidThroughSequence = components.Flights.LastSequence;
        _lastLookup = await _tiers.LookupAsync<T>(_call, _cancellation);
        return _lastLookup.IsHit;
    }

    private PinyonEntryContext CreateContext() =>
        _lastLookup.Entry is { ReloadInfo: { } last } entry && entry.TryRead(out T value)
            ? new(_call.Options)
            {
                HasStaleValue = true,
                StaleValue = value,
                ETag = last.ETag,
                LastModified = last.LastModified,
            }
            : new(_call.Options);

    private async Task<T> CallFactoryAsync(PinyonEntryContext context)
    {
        // Yield first, because the factory may block. It must not hold up a peer connection's thread or a caller that
        // has a timeout.
        await Task.Yield();
        _cancellation.ThrowIfCancellationRequested();
        using var running = FactoryScope.Enter(components, _call.KeyText);
        components.Events.Report(HybridCacheEventKind.Load, _call.KeyText, _call.Tags);
        T value = await factory(context, _cancellation);
        _tiers.L2.Counters.LocalLoads.Add(1);
        return value;
    }

    private async ValueTask<T> RenewLeaseUntilCompletedAsync(Task<T> running)
    {
        // Observe the factory's exception even if it is thrown after this method has stopped waiting.
        _ = running.CompletesWithinAsync(Timeout.InfiniteTimeSpan, components.Time, default).AsTask();
        var interval = TimeSpan.FromMilliseconds(LoadLease.RenewalTimeout / 4);
        long startTime = _tiers.Now;
        bool hasLease = _leaseToken != 0;
        while (!await running.CompletesWithinAsync(interval, components.Time, _cancellation))
        {
            // The owner enforces the load timeout only until a write revokes the lease. After that, track the timeout
            // here.
            bool hasLostLease = !hasLease && _leaseToken != 0;
            if (hasLostLease && _tiers.Now - startTime >= _tiers.L2.LoadTimeoutMilliseconds)
            {
                flight.CompletedOrOverdue.TrySetResult();
            }

            if (!hasLease) continue;
            PeerResult? reply = await SendToOwnerAsync(
                PeerOperation.RenewLoadLease, new PeerItem(_call.Key, ExpectedVersion: _leaseToken));
            hasLease = reply is not { Status: PeerStatus.NotFound };
            if (reply is { Status: not PeerStatus.LoadLeaseGranted }) components.Flights.Detach(flight);
            if (reply is { Status: PeerStatus.Found }) flight.CompletedOrOverdue.TrySetResult();
        }

        return await running;
    }

    private ValueTask<LocalFlightResult<T>> FailSafeAsync(TypedL1Entry<T> stale)
    {
        components.Events.Report(HybridCacheEventKind.FailSafe, _call.KeyText, _call.Tags);
        var lifetime = EntryLifetime.ForFailSafe(stale.ReloadInfo!, stale.FailSafeEndsAt - _tiers.Now, _call.Options);
        return StoreAsync(_call, stale.TryRead(out T copy) ? copy : _lastLookup.Value, lifetime);
    }

    private async ValueTask<LocalFlightResult<T>> StoreAsync(HybridCall call, T value, EntryLifetime lifetime)
    {
        (TypedL1Entry<T>? entry, PeerItem? item) = _tiers.Serializer.Serialize(call, value, lifetime, _tiers.Now);
        long lastSequence = components.Flights.LastSequence;
        ulong version = _leaseToken == 0 ? _startVersion : _leaseToken;
        bool isCurrent = !_call.WritesCluster;
        if (_leaseToken != 0)
        {
            LoadLeaseFlags flags = item is null ? LoadLeaseFlags.ReleaseAllWaiters : LoadLeaseFlags.None;
            PeerResult? reply = item is { } payload && call.WritesCluster
                ? await SendToOwnerAsync(PeerOperation.SetWithLoadLease, payload with { ExpectedVersion = _leaseToken })
                : await SendToOwnerAsync(
                    PeerOperation.ReleaseLoadLease, CreateReleaseItem(flags) with { Tags = lifetime.Tags });
            isCurrent = reply is { Status: not PeerStatus.NotFound };
            bool isStored = reply is { Status: PeerStatus.Stored };
            if (isStored) components.Flights.TryStore(flight, () => _tiers.StoreInL1(call, entry!, version));
        }

        bool writesL1Only = !call.WritesCluster && call.WritesL1;
        if (isCurrent && item is not null && writesL1Only)
        {
            isCurrent =
                components.Flights.TryStore(flight, () => _tiers.StoreLocalOnly(call, entry!, lifetime, version));
        }

        _tiers.L1.ReportEvictions();
        if (isCurrent && !_tiers.IsInvalidated(lifetime, version)) flight.ValidThroughSequence = lastSequence;
        return new LocalFlightResult<T>(value, entry);
    }

    private PeerItem CreateReleaseItem(LoadLeaseFlags flags) =>
        new(_call.Key, Flags: (uint)flags, ExpectedVersion: _leaseToken);

    // Sends a load lease request to the key's owner, and returns null if the request fails. Only disposing the cache
    // cancels the request: if a departing caller cancelled it, a lease could be granted and never used, and other
    // instances would wait for it.
    private async ValueTask<PeerResult?> SendToOwnerAsync(PeerOperation operation, PeerItem item)
    {
        try
        {
            return await _tiers.L2.ExecuteAsync(operation, item, components.Disposed);
        }
        catch (Exception exception)
        {
            bool isTooLarge = exception is CacheException { Failure: CacheFailure.TooLarge };
            HybridCacheEventKind kind = isTooLarge ? HybridCacheEventKind.TooLarge : HybridCacheEventKind.ClusterFailed;
            if (!components.Disposed.IsCancellationRequested)
            {
                components.Events.Report(kind, _call.KeyText, _call.Tags, exception);
            }

            return null;
        }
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
                $"'{_call.KeyText}' was not loaded within {nameof(PinyonHybridCacheOptions.MaximumFactoryTime)}, "
                + $"{components.MaxFactoryTime.TotalSeconds} s.");
        }

        components.Events.Report(HybridCacheEventKind.FactoryFailed, _call.KeyText, _call.Tags, exception);
        return exception;
    }
}
