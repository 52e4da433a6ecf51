using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.Loading;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// Runs the <c>HybridCache</c> factory for one missing key. First acquires the key's load lease, which is the
/// permission from the key's owner for one caller in the cluster to run its factory. Then renews the lease while the
/// factory runs, and passes the result to a <see cref="LoadResultWriter{T}"/>. <see cref="LoadLeaseRequester"/> sends
/// the requests about the lease.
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
    private static readonly DependencyNotice BorrowedContext = new(
        NoticeEffect.NotCached,
        "borrowed_context",
        "The factory needed a service of its caller, such as a database context, after a timeout or in an eager "
        + "refresh. To load in the background, give the factory its own service scope or IDbContextFactory.");

    private readonly HybridCall _call = flight.Call;
    private readonly CancellationToken _revoked = flight.Caller.Revoked;
    private readonly TieredReader _tiers = components.Tiers;
    private readonly LoadLeaseRequester _leases = components.Group.Api.Leases;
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
        LocalFlightResult<T> outcome = await RunAsync();
        bool needsForegroundLoad = outcome is FailedFlight<T> && IsRevokedInBackground;
        if (needsForegroundLoad) components.Notices.Report(_call.KeyText, BorrowedContext);
        _call.Batch?.Pause();

        // This comes last, because the caller may continue within it.
        components.Flights.Complete(flight, outcome, needsForegroundLoad);
    }

    private async ValueTask<LocalFlightResult<T>> RunAsync()
    {
        using ITimer timeoutTimer =
            components.Time.CreateTimer(OnTimeout, null, components.MaxFactoryTime, Timeout.InfiniteTimeSpan);
        using CancellationTokenRegistration disposal = components.Disposed.Register(flight.Cancel);
        using CancellationTokenRegistration revocation = _revoked.Register(flight.Cancel);
        LocalFlightResult<T> outcome;
        try
        {
            outcome = await LoadAsync();
        }
        catch (Exception exception)
        {
            bool isOrphan = flight.IsOrphan;
            Exception reason = ReportFailure(exception);
            // A cancellation does not count as a failure of the load.
            if (IsCancelled) await _leases.AbandonAsync(Lease);
            else await _leases.FailAsync(Lease);
            flight.ValidThroughSequence = long.MaxValue;
            outcome = new FailedFlight<T>(ExceptionDispatchInfo.Capture(reason), isOrphan);
        }

        if (_dependencies?.Combine() is { IsUnshareable: true, Notice: { } notice })
        {
            components.Notices.Report(_call.KeyText, notice);
            outcome = outcome with { Dependency = Dependency.Uncacheable with { Notice = notice } };
        }

        return outcome;
    }

    private async ValueTask<LocalFlightResult<T>> LoadAsync()
    {
        // 1. Ask the key's owner for permission to run the factory (the load lease). If another caller has loaded
        //    the value in the meantime, return that value.
        if (await FindOrAcquireLeaseAsync())
        {
            Dependency dependency = _tiers.GetDependency(_call, _lastLookup.Entry!);
            return new LoadedFlight<T>(_lastLookup.Value, _lastLookup.Entry) { Dependency = dependency };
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

            // The factory may have handled the loss of its caller's resources, and returned an incomplete value.
            _revoked.ThrowIfCancellationRequested();
        }
        catch (Exception exception) when (UsesFailSafe && !flight.Caller.MustSee(exception))
        {
            ReportFailure(exception);
            return await FailSafeAsync(_lastLookup.Entry!);
        }

        // 3. Store the value, using the entry options of the call and any changes that the factory made to them.
        //    The value's version dates from before the factory ran, so the watermark of a tag that was removed in the
        //    meantime rejects the value, although the factory's tags were not known then. Serializing the
        //    value can run a deferred query, which needs the caller's resources as the factory does.
        using var storing = FactoryScope.Enter(components, [], dependencies: null, flight.Caller);
        if (_call.Batch is null) components.Inspect(value, context, _dependencies);
        bool hasOwnLifetime = _call.HasOwnLifetime || context.HasOwnLifetime;
        if (!hasOwnLifetime && _dependencies?.FindUnseenSource() is { } unseen) _dependencies.Add(unseen);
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

        ValueTask<LocalFlightResult<T>> store = _lastLookup.Marker is { } marker && !context.IsOmitted
            ? CreateWriter().StoreUnderMarkerAsync(call, value, lifetime, marker)
            : CreateWriter().StoreAsync(call, value, lifetime, context.IsOmitted);
        if (store.IsCompleted || _call.Batch is not null) return await store;

        // 4. Leave the stack of the code that has completed the factory, even if the reply has just arrived.
        LocalFlightResult<T> stored = await store.AsTask()
            .ConfigureAwait(ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.ContinueOnCapturedContext);
        flight.EndsOnFreeThread = !components.Disposed.IsCancellationRequested;
        return stored;
    }

    private bool IsCancelled => _cancellation.IsCancellationRequested || _revoked.IsCancellationRequested;

    // Whether the load was cancelled by a caller or by the disposal of the cache, and not by its timeout.
    private bool IsAbandoned => !_hasTimedOut && IsCancelled;

    private bool IsRevokedInBackground =>
        _revoked.IsCancellationRequested && !flight.InitiatorCancellation.IsCancellationRequested;

    private bool UsesFailSafe => HasFailSafeValue && !IsAbandoned && !HasOtherFactory;

    // Whether a waiting caller runs its own factory if this one fails. A second failure blames the origin, which the
    // fail-safe value must then protect.
    private bool HasOtherFactory =>
        flight is { IsOrphan: true, IsRetry: false } && flight.WaiterCount > (flight.HasInitiatorLeft ? 0 : 1);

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
        // 1. Use the lease that the first lookup has acquired, if any.
        Lease.Token = _lastLookup.LoadLease;
        if (Lease.Token != 0) return false;

        // 2. If the call bypasses the cluster and the key's L1 entry has changed since the first lookup, look up the
        //    key again: another load may just have finished. For all other calls, the key's owner makes this check.
        bool bypassesCluster = !_call.WritesCluster || !_call.ReadsCluster;
        if (bypassesCluster && _tiers.L1.Find(_call.KeyText) != _lastLookup.Entry && await LookupAgainAsync())
        {
            return true;
        }

        // 3. Request the lease. While another caller holds it, ShouldRetryAsync looks for that caller's value.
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
                StaleReads = last.Reads is { } reads ? reads with { FirstQueryAt = _tiers.Now } : null,
                ETag = last.ETag,
                LastModified = last.LastModified,
            }
            : new(_call.Options) { Dependencies = _dependencies };

    private async Task<T> CallFactoryAsync(PinyonEntryContext context)
    {
        // The factory may block, so leave this stack first: the lease must be renewed, and the caller may time out.
        if (flight.FactoryStart is { } start) await start.Task;
        else await IoThread.LeaveAsync();
        _cancellation.ThrowIfCancellationRequested();
        using var running = FactoryScope.Enter(components, _call.KeyText, _dependencies, flight.Caller);
        components.Events.Report(HybridCacheEventKind.Load, _call.KeyText, _call.Tags);
        _tiers.L2.LogLoad(_call.Key);
        long startedAt = components.Time.GetTimestamp();
        T value;
        try
        {
            value = await factory(context, _cancellation);
        }
        catch (ObjectDisposedException)
        {
            // A resource that its request has released refuses the factory before any use of it can begin.
            flight.Caller.RevokeIfLeft();
            throw;
        }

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
        if (isOverdue) flight.Advance(LocalFlightState.Overdue);
    }

    private ValueTask<LocalFlightResult<T>> FailSafeAsync(HybridEntry<T> stale)
    {
        components.Events.Report(HybridCacheEventKind.FailSafe, _call.KeyText, _call.Tags);
        var lifetime = EntryLifetime.ForFailSafe(stale.ReloadInfo!, stale.FailSafeEndsAt - _tiers.Now, _call.Options);
        return CreateWriter().StoreAsync(_call, stale.TryRead(out T copy) ? copy : _lastLookup.Value, lifetime);
    }

    private LoadResultWriter<T> CreateWriter() => new(flight, Lease, _startVersion, _dependencies, components);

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
        if (IsAbandoned) return exception;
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
