using Pinyon.AspNetCore.Hybrid.Tiers;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// One caller's part in the loads of its key: it joins or starts a <see cref="LocalFlight"/>, waits for it, and decides
/// whether the result is valid for this caller. Disposing it leaves the load. Not thread-safe.
/// </summary>
/// <param name="call">The call.</param>
/// <param name="factory">The caller's factory, which runs only if this caller starts a load.</param>
/// <param name="components">The components of the cache.</param>
/// <param name="cancellationToken">Ends the caller's wait.</param>
internal sealed class LocalFlightWaiter<T>(
    HybridCall call,
    Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
    HybridCacheComponents components,
    CancellationToken cancellationToken)
    : IDisposable
{
    private readonly long _callerSequence = components.Flights.NextSequence();
    private readonly long _startTime = components.Tiers.NodeTime;
    private readonly long _calledAt = TimeProvider.System.GetTimestamp();
    private HybridCall _call = call;
    private LocalFlight? _flight;

    /// <summary>The number of the latest caller when this caller's latest lookup began.</summary>
    private long _lookupSequence;

    private bool _continuesInBackground;
    private bool _hasWaitedForOrphan;
    private volatile bool _isSuspended;

    /// <summary>Whether this caller has waited for a load, so that its next lookup is a repetition.</summary>
    public bool HasWaited { get; private set; }

    /// <summary>Whether this caller has just started a load. In a batch, that load then pauses the key.</summary>
    public bool IsInitiator { get; private set; }

    private LocalFlightTable Flights => components.Flights;

    private bool MustStayWithLoad => IsInitiator && Flights.NeedsForegroundLoad(_call.KeyText);

    /// <summary>Records that the call has returned its task, so that no further step blocks the caller.</summary>
    public void OnSuspended() => _isSuspended = true;

    /// <summary>Looks up the key. A first miss can take the load lease too, which saves a round trip.</summary>
    public ValueTask<TieredLookupResult<T>> LookupAsync(bool mayLoad)
    {
        IsInitiator = false;
        _lookupSequence = Flights.LastSequence;
        bool wantsLoadLease = mayLoad && _flight is null && _call.WritesCluster;
        return components.Tiers.LookupAsync<T>(_call, isRepeated: HasWaited, wantsLoadLease, cancellationToken);
    }

    /// <summary>Reloads an entry in the background, unless its key is being loaded already.</summary>
    public void StartRefresh(in TieredLookupResult<T> lookup)
    {
        if (Flights.NeedsForegroundLoad(_call.KeyText)) return;

        _lookupSequence = Flights.LastSequence;
        Flights.Leave(JoinOrStart(lookup), IsInitiator, continueInBackground: true);
    }

    /// <summary>Joins or starts the key's load, and waits until it has ended or may have become stale.</summary>
    /// <param name="lookup">The latest lookup, which has missed.</param>
    /// <param name="hasFailSafeValue">Whether the caller has a value for the case of a soft timeout.</param>
    /// <returns>False if the call's factory timeout has passed.</returns>
    public FactoryHandOver WaitAsync(in TieredLookupResult<T> lookup, bool hasFailSafeValue)
    {
        HasWaited = true;
        Task signal = Attach(lookup);
        if (!IsInitiator) _call.Batch?.Pause();
        ValueTask<bool> wait = WaitAsync(signal, GetRemainingTimeout(hasFailSafeValue));
        return new FactoryHandOver(wait, IsInitiator ? _flight!.FactoryStart : null);
    }

    /// <summary>Returns the load's result, or null if this caller must not use it, and has to start over.</summary>
    public LocalFlightResult<T>? TakeResult()
    {
        // The load may have read its value before a write that this caller must see (see LocalFlightTable).
        if (_flight!.Result is not LocalFlightResult<T> result) return null;
        if (_callerSequence > _flight.ValidThroughSequence) return null;
        if (IsInitiator)
        {
            if (result is FailedFlight<T> { Error: var error } && _flight.Caller.MustSee(error.SourceException))
            {
                error.Throw();
            }

            return result;
        }

        // A result that depends on its initiator, such as on its open transaction, makes each caller load for itself.
        // So does a value that cannot be copied, because the original belongs to the initiator.
        if (result.Dependency.IsUnshareable || result.TryCopy() is not { } copy)
        {
            _call = _call with { StartsOwnLoad = true };
            return null;
        }

        // One of the waiting callers runs its own factory if the load has failed without its initiator, if a batch
        // factory had no value for the key, or if the load's queries were already too old when this caller arrived.
        bool isTooOld = !components.Tiers.Freshness.Allows(result.Dependency.Reads, _call.CalledAt);
        bool isOrphan = result is FailedFlight<T> { IsOrphan: true };
        bool needsOtherFactory = isOrphan || isTooOld || (result is OmittedFlight<T> && _call.Batch is null);
        _hasWaitedForOrphan |= isOrphan;
        if (needsOtherFactory) _flight = null;
        return needsOtherFactory ? null : copy;
    }

    public void Dispose()
    {
        if (!IsInitiator) _call.Batch?.Pause();
        Flights.Leave(_flight, IsInitiator, _continuesInBackground);
    }

    private async ValueTask<bool> WaitAsync(Task signal, TimeSpan timeout)
    {
        bool isSignaled;
        try
        {
            isSignaled = await signal.CompletesWithinAsync(timeout, components.Time, cancellationToken);

            // Leaving would cancel the factory's command, and so abort this caller's transaction.
            if (!isSignaled && IsInitiator && _flight!.Caller.LendsTransaction)
            {
                isSignaled =
                    await signal.CompletesWithinAsync(Timeout.InfiniteTimeSpan, components.Time, cancellationToken);
            }
        }
        finally
        {
            if (IsInitiator && _call.Batch is null) await _flight!.Caller.LeaveAsync();
        }

        if (!isSignaled && IsInitiator) _flight!.Caller.ThrowIfTransactionInterrupted();

        // Yield the thread that completed the load, because it resumes all waiting callers one after another.
        // Otherwise a caller that blocks would delay the other callers, or the code that has ended the wait.
        bool keepsThread = isSignaled && IsInitiator && _flight is { EndsOnFreeThread: true, WaiterCount: 1 };
        if (!keepsThread) await Task.Yield();
        _continuesInBackground = !isSignaled && _call.Options.AllowTimedOutFactoryBackgroundCompletion is not false;
        return isSignaled;
    }

    // Returns the task that ends this caller's wait.
    private Task Attach(in TieredLookupResult<T> lookup)
    {
        bool keepsFlight = !_call.StartsOwnLoad && _flight?.IsStillValidFor(_callerSequence) is true;
        if (keepsFlight) return _flight!.WhenReached(LocalFlightState.Overdue);

        Flights.Leave(_flight, isInitiator: false, continueInBackground: false);
        _flight = JoinOrStart(lookup);
        return _flight.WhenReached(IsInitiator ? LocalFlightState.Completed : LocalFlightState.Detached);
    }

    private LocalFlight JoinOrStart(in TieredLookupResult<T> lookup)
    {
        LocalFlight flight = Flights.Join(_call, typeof(T), components.Tiers.NodeTime, out bool isNew);
        IsInitiator = isNew;
        if (!isNew)
        {
            components.Tiers.L2.ReleaseLoadLease(_call.Key, lookup.LoadLease);
            return flight;
        }

        // The caller of a refresh leaves at once, so its factory has nothing to cancel yet.
        flight.Caller = _call.Batch is null ? new FactoryCaller(_calledAt) : FactoryCaller.OfBatch.Value!;
        if (lookup.IsHit && _call.Batch is null) _ = flight.Caller.LeaveAsync();
        flight.InitiatorCancellation = cancellationToken;
        flight.IsRetry = _hasWaitedForOrphan;
        if (lookup.LoadLease != 0) flight.ValidThroughSequence = _lookupSequence;

        // With the lookup's lease, the factory is the next step. It may have the thread on which a hit would return.
        bool isThreadFree = _isSuspended && !IoThread.IsInUse;
        if (isThreadFree && lookup is { IsHit: false, LoadLease: not 0 }) flight.FactoryStart = new();
        _ = new HybridLoadOperation<T>(flight, factory, lookup, components).StartAsync();
        return flight;
    }

    // Returns how much longer the caller may wait for a load, given the call's soft and hard factory timeouts. The
    // total wait is capped at twice the maximum factory time, because a caller normally waits for at most two loads:
    // one that was already running and turns out to be stale, and a new one.
    private TimeSpan GetRemainingTimeout(bool hasFailSafeValue)
    {
        long maxWait = 2 * EntryLifetime.ToMilliseconds(components.MaxFactoryTime, 0);
        long hardTimeout = Math.Min(maxWait, EntryLifetime.ToMilliseconds(_call.Options.FactoryHardTimeout, maxWait));
        long deadline = _startTime + hardTimeout;
        if (hasFailSafeValue && _call.Options.FactorySoftTimeout is { } softTimeout && !MustStayWithLoad)
        {
            long softStart = Math.Min(_startTime, _flight!.StartTime);
            deadline = Math.Min(deadline, softStart + EntryLifetime.ToMilliseconds(softTimeout, hardTimeout));
        }

        return TimeSpan.FromMilliseconds(Math.Max(0, deadline - components.Tiers.NodeTime));
    }
}
