using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Caching.Hybrid;
using Pinyon.AspNetCore.Hybrid.Levels;
using Pinyon.Groups.Owned;
using Pinyon.Loading;
using Pinyon.Peers;
using Pinyon.Versions;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>Runs one flight: the caller's side of the right to load (<see cref="LoadRights"/>).</summary>
/// <param name="flight">The flight.</param>
/// <param name="factory">That of the caller that began it.</param>
/// <param name="found">What that caller has found.</param>
/// <param name="parts">The cache.</param>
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

    /// <summary>The owner's ticket, until it is used; 0 = none.</summary>
    private ulong _ticket;

    private RightMarks _grant;

    /// <summary>Lands the flight, whatever happens; never throws.</summary>
    /// <remarks>Other callers must not depend on the first one's context, such as a circuit of Blazor. Only virtual
    /// time needs its own.</remarks>
    public Task StartAsync() => parts.Time == TimeProvider.System
        && (SynchronizationContext.Current is not null || TaskScheduler.Current != TaskScheduler.Default)
        ? Task.Run(RunAsync, CancellationToken.None)
        : RunAsync();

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
            RightMarks marks = _cancellation.IsCancellationRequested ? RightMarks.None
                : _grant.HasFlag(RightMarks.Failed) ? RightMarks.Failed | RightMarks.FreesAll
                : RightMarks.Failed;
            if (_ticket != 0) await AskAsync(PeerOperation.Release, ReleaseOf(marks));
            flight.CurrentFor = long.MaxValue;
            outcome = new FlightOutcome<T>(default!, null, ExceptionDispatchInfo.Capture(reason));
        }

        parts.Flights.Land(flight, outcome);
    }

    private async ValueTask<FlightOutcome<T>> LoadAsync()
    {
        // 1. Claim the right to load, or get what another caller has just loaded.
        if (await FindsOrClaimsAsync()) return new FlightOutcome<T>(_last.Value, _last.Entry);

        // 2. Run the factory, and tell the owner that it still runs.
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

        // 3. Deliver.
        HybridCall call = _call with { Options = context.Options };
        return await StoreAsync(call, value, EntryLife.Of(call.Options, call.Tags, context));
    }

    private bool MayFailSafe => _call.Options.IsFailSafeEnabled is true && !_isRefresh && _last.HasStale(_levels.Now)
        && (_isOverdue || !_cancellation.IsCancellationRequested);

    // A claim that reads the cluster is granted only while the owner's entry is the one that it has seen.
    private bool OwnerHasLast =>
        _grant.HasFlag(RightMarks.HasEntry) && _call.ReadsCluster && _last.Entry is { Private: null };

    /// <returns>True: there is a value now. Otherwise there is a ticket, or the load goes on without one.</returns>
    private async ValueTask<bool> FindsOrClaimsAsync()
    {
        // The second look of single flight, where the owner does not make it.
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
                    (_ticket, _grant) = (grant.Version, (RightMarks)grant.Flags);
                    if (!OwnerHasLast) _last = default;   // fail-safe must not deliver it
                    return false;
                case { Status: PeerStatus.Found }:
                    await Task.Yield();   // off the thread that delivered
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
        await Task.Yield();   // it may block, and neither a lane nor a caller with a timeout waits for that
        _cancellation.ThrowIfCancellationRequested();
        using var running = RunningFactory.Enter(parts, _call.Text);
        parts.Events.Note(HybridEventKind.Load, _call.Text, _call.Tags);
        T value = await factory(context, _cancellation);
        _levels.Second.Counters.LocalLoads.Add(1);
        return value;
    }

    private async ValueTask<T> ExtendWhileAsync(Task<T> running)
    {
        _ = running.EndsWithinAsync(Timeout.InfiniteTimeSpan, parts.Time, default).AsTask();   // observes a late fault
        var interval = TimeSpan.FromMilliseconds(LoadRight.SilentAfter / 4);
        long began = _levels.Now;
        for (bool hasRight = _ticket != 0; !await running.EndsWithinAsync(interval, parts.Time, _cancellation);)
        {
            // The owner keeps the time of a right only until a write ends it.
            if (!hasRight && _ticket != 0 && _levels.Now - began >= _levels.Second.LoadTime) flight.Due.TrySetResult();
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
        (long arrivals, ulong version) = (parts.Flights.Arrivals, _ticket == 0 ? _began : _ticket);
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

        if (isCurrent && item is not null && !call.WritesCluster && call.WritesLocal)
        {
            isCurrent = parts.Flights.TryKeep(flight, () => _levels.KeepPrivate(call, entry!, life, version));
        }

        _levels.First.AnnounceEvictions();
        if (isCurrent && !_levels.IsOvertaken(life, version)) flight.CurrentFor = arrivals;
        return new FlightOutcome<T>(value, entry);
    }

    private PeerItem ReleaseOf(RightMarks marks) => new(_call.Key, Flags: (uint)marks, Expected: _ticket);

    // Callers that leave do not cancel this: a grant that is never heard would keep others waiting.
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

    /// <summary>Reports why the load has failed.</summary>
    /// <returns>The same for its callers.</returns>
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
