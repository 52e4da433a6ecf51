using Pinyon.AspNetCore.Hybrid.Tiers;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// An in-progress load of one key, shared by all callers in this application instance that request the key (single
/// flight).
/// </summary>
/// <param name="call">The call that started the load.</param>
/// <param name="valueType">The type of the value being loaded.</param>
internal sealed class LocalFlight(HybridCall call, Type valueType)
{
    /// <summary>For each state after the first, the signal that the load has reached or passed it.</summary>
    private readonly TaskCompletionSource[] _reached = [new(), new(), new()];

    public HybridCall Call => call;

    /// <summary>Cancels the load's factory. This source has no timer, so it does not need to be disposed.</summary>
    public CancellationTokenSource Cancellation { get; } = new();

    /// <summary>The latest state that the load has reached.</summary>
    public LocalFlightState State =>
        (LocalFlightState)(Array.FindLastIndex(_reached, static signal => signal.Task.IsCompleted) + 1);

    /// <summary>The load's <see cref="LocalFlightResult{T}"/>, or null while the load is running.</summary>
    public object? Result
    {
        get => Volatile.Read(ref field);
        private set => Volatile.Write(ref field, value);
    }

    /// <summary>The cancellation token of the initiator, which is the caller whose factory the load runs.</summary>
    public CancellationToken InitiatorCancellation { get; set; }

    /// <summary>Set under the table's lock. A reader without that lock may see the change late.</summary>
    public bool HasInitiatorLeft { get; set; }

    /// <summary>Lends the initiator's resources to the factory. It is set before the load starts.</summary>
    public FactoryCaller Caller { get; set; } = null!;

    /// <summary>
    /// Starts the factory on the initiator's thread (see <see cref="FactoryHandOver"/>), or is null if the factory
    /// moves to another thread. It is set before the load starts.
    /// </summary>
    public TaskCompletionSource? FactoryStart { get; set; }

    /// <summary>
    /// Whether the load has waited for its value to be stored, and so ends on a thread that runs nothing else.
    /// </summary>
    public bool EndsOnFreeThread { get; set; }

    /// <summary>Whether the initiator has already waited for a load that failed as an orphan.</summary>
    public bool IsRetry { get; set; }

    /// <summary>
    /// Whether the initiator has stopped waiting. Its request may then have disposed the objects that its factory uses.
    /// </summary>
    public bool IsOrphan =>
        HasInitiatorLeft || InitiatorCancellation.IsCancellationRequested || Caller.Revoked.IsCancellationRequested;

    /// <summary>
    /// The number of callers that are waiting for this load. Guarded by the lock of <see cref="LocalFlightTable"/>.
    /// </summary>
    public int WaiterCount { get; set; }

    /// <summary>
    /// Whether the load continues in the background when no caller is waiting for it. Guarded by the lock of
    /// <see cref="LocalFlightTable"/>.
    /// </summary>
    public bool ContinuesInBackground { get; set; }

    /// <summary>
    /// Identifies the last caller that may use this load's result. Callers are numbered in order of arrival. A caller
    /// with a higher number arrived after the load was last confirmed to be up to date, and must look up the key again.
    /// </summary>
    public long ValidThroughSequence { get; set; }

    /// <summary>
    /// The time at which the load started, in milliseconds on the node's clock. A caller's soft timeout (its wait
    /// before it accepts an expired value) counts from this time, so that a hanging load does not delay each new caller
    /// by the full timeout.
    /// </summary>
    public long StartTime { get; init; }

    /// <summary>
    /// Returns true if a caller can keep waiting for this load although a write has invalidated it for later callers.
    /// The caller must have arrived before the load was last confirmed to be up to date, and the load must be finished
    /// or still within its timeout.
    /// </summary>
    public bool IsStillValidFor(long callerSequence) =>
        callerSequence <= ValidThroughSequence && State is not LocalFlightState.Overdue;

    /// <summary>
    /// Returns true if another call for the same key can share this load, because it has the same value type, flags and
    /// fail-safe setting.
    /// </summary>
    public bool IsCompatibleWith(HybridCall other, Type otherType) => valueType == otherType
        && call.Options.IsFailSafeEnabled.GetValueOrDefault() == other.Options.IsFailSafeEnabled.GetValueOrDefault()
        && call.Options.Flags.GetValueOrDefault() == other.Options.Flags.GetValueOrDefault();

    /// <summary>Returns a task that completes when the load has reached or passed a state after the first.</summary>
    public Task WhenReached(LocalFlightState state) => _reached[(int)state - 1].Task;

    /// <summary>Moves the load to a state, unless it has passed it, and wakes the callers that wait for that.</summary>
    /// <remarks>The last signal is set first, so that a woken caller sees the new state.</remarks>
    public void Advance(LocalFlightState state)
    {
        for (int i = (int)state - 1; i >= 0; i--) _reached[i].TrySetResult();
    }

    public void Complete(object result)
    {
        Result = result;
        Advance(LocalFlightState.Completed);
    }

    public void Cancel()
    {
        try
        {
            Cancellation.Cancel();
        }
        catch (AggregateException)
        {
            // Ignore an exception from a cancellation callback that the factory registered. The cancellation has still
            // taken effect, and the load ends without waiting for the factory.
        }
    }
}

/// <summary>The states of a <see cref="LocalFlight"/>, which only moves forward, and may skip some.</summary>
internal enum LocalFlightState
{
    /// <summary>Further callers can join the load.</summary>
    Running,

    /// <summary>A write has invalidated the load. Its callers check whether they must look the key up again.</summary>
    Detached,

    /// <summary>The factory has run for so long that a second load of the key may start.</summary>
    Overdue,

    /// <summary>The load has a result.</summary>
    Completed,
}
