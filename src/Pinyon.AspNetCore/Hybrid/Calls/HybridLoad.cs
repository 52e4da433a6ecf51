using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid.Levels;
using Pinyon.Groups.Owned;
using Pinyon.Loading;
using Pinyon.Peers;
using Pinyon.Versions;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// Runs the factory for one missing key: acquires the key's load lease from the owner, renews the lease while the
/// factory runs, and stores the result with the lease. The owner's side of this protocol is <see cref="LoadRights"/>.
/// </summary>
/// <param name="flight">The single flight through which this instance's callers wait for the result.</param>
/// <param name="factory">The factory of the caller that started the flight.</param>
/// <param name="found">
/// The result of the cache lookup that preceded the load. It may contain an expired entry for fail-safe.
/// </param>
/// <param name="parts">The components of the cache.</param>
internal sealed class HybridLoad<T>(
    LocalFlight flight,
    Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
    Lookup<T> found,
    HybridParts parts)
{
    private readonly HybridCall _call = flight.Call;
    private readonly BothLevels _levels = parts.Levels;
    private readonly CancellationToken _cancellation = flight.Cancellation.Token;
    private readonly ulong _began = parts.NextVersion();
    private readonly bool _isRefresh = found.IsHit;
    private Lookup<T> _last = found;
    private volatile bool _isOverdue;

    /// <summary>
    /// The lease token that the key's owner granted for this load, or 0 if this load has no load lease.
    /// </summary>
    private ulong _ticket;

    private RightMarks _grant;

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
        return parts.Time == TimeProvider.System && hasCallerContext
            ? Task.Run(RunAsync, CancellationToken.None)
            : RunAsync();
    }

    /// <summary>Returns the flags with which the load lease is released after the load has thrown.</summary>
    private RightMarks GetFailureFlags()
    {
        if (_cancellation.IsCancellationRequested) return RightMarks.None;
        bool previousLoadFailed = _grant.HasFlag(RightMarks.Failed);
        return previousLoadFailed ? RightMarks.Failed | RightMarks.FreesAll : RightMarks.Failed;
    }

    private async Task RunAsync()
    {
        using ITimer limit = parts.Time.CreateTimer(EndOverdue, null, parts.LongestLoad, Timeout.InfiniteTimeSpan);
        using CancellationTokenRegistration disposal = parts.Disposed.Register(flight.Cancel);
        FlightOutcome<T> outcome;
        try
        {
            outcome = await LoadAsync();
        }
        catch (Exception fault)
        {
            Exception reason = Report(fault);
            RightMarks marks = GetFailureFlags();
            if (_ticket != 0) await AskAsync(PeerOperation.Release, ReleaseOf(marks));
            flight.CurrentFor = long.MaxValue;
            outcome = new FlightOutcome<T>(default!, null, ExceptionDispatchInfo.Capture(reason));
        }

        parts.Flights.Land(flight, outcome);
    }

    private async ValueTask<FlightOutcome<T>> LoadAsync()
    {
        // 1. Acquire the load lease, or return the value that another caller has just loaded.
        if (await FindsOrClaimsAsync()) return new FlightOutcome<T>(_last.Value, _last.Entry);

        // 2. Run the factory, and renew the load lease while it runs.
        PinyonEntryContext context = NewContext();
        T value;
        try
        {
            value = await ExtendWhileAsync(CallFactoryAsync(context));
        }
        catch (Exception fault) when (MayFailSafe)
        {
            Report(fault);
            return await FailSafeAsync(_last.Entry!);
        }

        // 3. Store the value, with the entry options as the factory left them.
        HybridCall call = _call with { Options = context.Options };
        return await StoreAsync(call, value, EntryLife.Of(call.Options, call.Tags, context));
    }

    private bool MayFailSafe => HasFailSafeValue && (_isOverdue || !_cancellation.IsCancellationRequested);

    private bool HasFailSafeValue =>
        _call.Options.IsFailSafeEnabled is true && !_isRefresh && _last.HasStale(_levels.Now);

    // Whether the key's owner still stores the entry that this load last read. If a call reads from the cluster, the
    // owner grants the load lease only while its entry has the version that the caller saw.
    private bool OwnerHasLast =>
        _grant.HasFlag(RightMarks.HasEntry) && _call.ReadsCluster && _last.Entry is { Private: null };

    /// <summary>Acquires the load lease from the key's owner, unless another caller loads the value first.</summary>
    /// <returns>
    /// True if the value was found in the cache. False if the factory has to run, either with a load lease or, if the
    /// cluster is disabled or unreachable, without one.
    /// </returns>
    private async ValueTask<bool> FindsOrClaimsAsync()
    {
        // Single flight requires a second lookup before loading. The owner normally performs it, but for a call that
        // bypasses the cluster it has to happen here.
        bool isAlone = !_call.WritesCluster || !_call.ReadsCluster;
        if (isAlone && _levels.First.Find(_call.Text) != _last.Entry && await FindsAsync()) return true;

        while (_call.WritesCluster && _last.Kind is not HybridEventKind.ClusterFailed)
        {
            _cancellation.ThrowIfCancellationRequested();
            flight.CurrentFor = parts.Flights.Arrivals;
            ulong useless = _call.ReadsCluster ? _last.Version : LoadRights.AnyVersion;
            switch (await AskAsync(PeerOperation.Claim, new PeerItem(_call.Key, Expected: useless)))
            {
                case null:
                    return false;
                case { Status: PeerStatus.Granted } grant:
                    _ticket = grant.Version;
                    _grant = (RightMarks)grant.Flags;
                    // The previous entry may have been removed, so fail-safe must not store it again.
                    if (!OwnerHasLast) _last = default;
                    return false;
                case { Status: PeerStatus.Found }:
                    await Task.Yield(); // Move off the thread that stored the other caller's value.
                    if (await FindsAsync()) return true;
                    break;
            }
        }

        return false;
    }

    private async ValueTask<bool> FindsAsync()
    {
        flight.CurrentFor = parts.Flights.Arrivals;
        _last = await _levels.FindAsync<T>(_call, _cancellation);
        return _last.IsHit;
    }

    private PinyonEntryContext NewContext() => _last.Entry is { Reload: { } last } entry && entry.TryRead(out T value)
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
        using var running = RunningFactory.Enter(parts, _call.Text);
        parts.Events.Note(HybridEventKind.Load, _call.Text, _call.Tags);
        T value = await factory(context, _cancellation);
        _levels.Second.Counters.LocalLoads.Add(1);
        return value;
    }

    private async ValueTask<T> ExtendWhileAsync(Task<T> running)
    {
        // Observe the factory's exception even if it is thrown after this method has stopped waiting.
        _ = running.EndsWithinAsync(Timeout.InfiniteTimeSpan, parts.Time, default).AsTask();
        var interval = TimeSpan.FromMilliseconds(LoadRight.SilentAfter / 4);
        long began = _levels.Now;
        bool hasRight = _ticket != 0;
        while (!await running.EndsWithinAsync(interval, parts.Time, _cancellation))
        {
            // The owner enforces the load timeout only until a write revokes the lease. After that, track the timeout
            // here.
            bool hasLostLease = !hasRight && _ticket != 0;
            if (hasLostLease && _levels.Now - began >= _levels.Second.LoadTime) flight.Due.TrySetResult();
            if (!hasRight) continue;
            PeerResult? answer = await AskAsync(PeerOperation.Extend, new PeerItem(_call.Key, Expected: _ticket));
            hasRight = answer is not { Status: PeerStatus.NotFound };
            if (answer is { Status: not PeerStatus.Granted }) parts.Flights.Detach(flight);
            if (answer is { Status: PeerStatus.Found }) flight.Due.TrySetResult();
        }

        return await running;
    }

    private ValueTask<FlightOutcome<T>> FailSafeAsync(LocalValue<T> stale)
    {
        parts.Events.Note(HybridEventKind.FailSafe, _call.Text, _call.Tags);
        var life = EntryLife.Throttled(stale.Reload!, stale.GoneAt - _levels.Now, _call.Options);
        return StoreAsync(_call, stale.TryRead(out T own) ? own : _last.Value, life);
    }

    private async ValueTask<FlightOutcome<T>> StoreAsync(HybridCall call, T value, EntryLife life)
    {
        (LocalValue<T>? entry, PeerItem? item) = _levels.Payloads.Write(call, value, life, _levels.Now);
        long arrivals = parts.Flights.Arrivals;
        ulong version = _ticket == 0 ? _began : _ticket;
        bool isCurrent = !_call.WritesCluster;
        if (_ticket != 0)
        {
            RightMarks marks = item is null ? RightMarks.FreesAll : RightMarks.None;
            PeerResult? answer = item is { } payload && call.WritesCluster
                ? await AskAsync(PeerOperation.Deliver, payload with { Expected = _ticket })
                : await AskAsync(PeerOperation.Release, ReleaseOf(marks) with { Tags = life.Tags });
            isCurrent = answer is { Status: not PeerStatus.NotFound };
            bool isStored = answer is { Status: PeerStatus.Stored };
            if (isStored) parts.Flights.TryKeep(flight, () => _levels.Keep(call, entry!, version));
        }

        bool writesL1Only = !call.WritesCluster && call.WritesLocal;
        if (isCurrent && item is not null && writesL1Only)
        {
            isCurrent = parts.Flights.TryKeep(flight, () => _levels.KeepPrivate(call, entry!, life, version));
        }

        _levels.First.AnnounceEvictions();
        if (isCurrent && !_levels.IsOvertaken(life, version)) flight.CurrentFor = arrivals;
        return new FlightOutcome<T>(value, entry);
    }

    private PeerItem ReleaseOf(RightMarks marks) => new(_call.Key, Flags: (uint)marks, Expected: _ticket);

    // Sends a load lease request to the key's owner, and returns null if the request fails. Only disposing the cache
    // cancels the request: if a departing caller cancelled it, a lease could be granted and never used, and other
    // instances would wait for it.
    private async ValueTask<PeerResult?> AskAsync(PeerOperation operation, PeerItem item)
    {
        try
        {
            return await _levels.Second.AskAsync(operation, item, parts.Disposed);
        }
        catch (Exception fault)
        {
            bool isTooLarge = fault is CacheException { Failure: CacheFailure.TooLarge };
            HybridEventKind kind = isTooLarge ? HybridEventKind.TooLarge : HybridEventKind.ClusterFailed;
            if (!parts.Disposed.IsCancellationRequested) parts.Events.Note(kind, _call.Text, _call.Tags, fault);
            return null;
        }
    }

    private void EndOverdue(object? state)
    {
        _isOverdue = true;
        flight.Cancel();
    }

    /// <summary>Counts and reports a failed load, unless it was merely cancelled.</summary>
    /// <returns>The exception to throw to the callers that wait for the load.</returns>
    private Exception Report(Exception fault)
    {
        if (parts.Disposed.IsCancellationRequested) return new ObjectDisposedException(nameof(HybridCache));
        if (!_isOverdue && _cancellation.IsCancellationRequested) return fault;
        _levels.Second.Counters.LocalLoadErrors.Add(1);
        if (_isOverdue)
        {
            parts.Events.Note(HybridEventKind.FactoryTimedOut, _call.Text, _call.Tags);
            return new TimeoutException(
                $"'{_call.Text}' was not loaded within {nameof(PinyonHybridCacheOptions.MaximumFactoryTime)}, "
                + $"{parts.LongestLoad.TotalSeconds} s.");
        }

        parts.Events.Note(HybridEventKind.FactoryFailed, _call.Text, _call.Tags, fault);
        return fault;
    }
}
