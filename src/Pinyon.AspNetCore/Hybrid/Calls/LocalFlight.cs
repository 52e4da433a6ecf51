using Pinyon.AspNetCore.Hybrid.Levels;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>A load that the callers of this instance share.</summary>
/// <param name="call">The call that began it.</param>
/// <param name="type">The type of its value.</param>
internal sealed class LocalFlight(HybridCall call, Type type)
{
    public HybridCall Call => call;

    /// <summary>Cancels its factory. It has no timer, so it needs no disposing.</summary>
    public CancellationTokenSource Cancellation { get; } = new();

    /// <summary>Completes with its <see cref="FlightOutcome{T}"/>.</summary>
    public TaskCompletionSource<object> Landed { get; } = new();

    /// <summary>Completes when it has landed, or those that joined it should look again.</summary>
    public TaskCompletionSource Detached { get; } = new();

    /// <summary>How many callers wait for it. Guarded by its table.</summary>
    public int Waiters { get; set; }

    /// <summary>It goes on when no caller waits. Guarded by its table.</summary>
    public bool GoesOn { get; set; }

    /// <summary>Completes when it has landed, or its factory takes so long that a second one may run.</summary>
    public TaskCompletionSource Due { get; } = new();

    /// <summary>Callers up to this number had arrived when what it brings was last known to be current.</summary>
    public long CurrentFor { get; set; }

    /// <summary>When it began. Soft timeouts count from here, so a hanging load does not delay every caller.</summary>
    public long Began { get; init; }

    /// <summary>Whether a caller goes on waiting after a write has detached it: it is current for that caller, and has
    /// landed or is not overdue.</summary>
    public bool StillServes(long arrival) =>
        arrival <= CurrentFor && (Landed.Task.IsCompleted || !Due.Task.IsCompleted);

    public bool Serves(HybridCall other, Type otherType) => type == otherType
        && call.Options.IsFailSafeEnabled.GetValueOrDefault() == other.Options.IsFailSafeEnabled.GetValueOrDefault()
        && call.Options.Flags.GetValueOrDefault() == other.Options.Flags.GetValueOrDefault();

    public void Cancel()
    {
        try
        {
            Cancellation.Cancel();
        }
        catch (AggregateException)
        {
            // A callback of the factory has thrown. The flight ends without the factory.
        }
    }
}
