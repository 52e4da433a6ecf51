namespace Pinyon.Scheduling;

/// <summary>
/// A synchronization context that continues on the thread that completes the awaited operation, which is usually an
/// <see cref="IoThread"/>. Brief code that handles a member's reply then does not wake the thread pool.
/// </summary>
internal sealed class InlineContext : PinyonContext
{
    private static readonly InlineContext Instance = new();

    /// <summary>Sets this context for the next <c>await</c> of the calling async method, unless it has one.</summary>
    public static void Enter()
    {
        if (Current is null) SetSynchronizationContext(Instance);
    }

    /// <summary>Undoes <see cref="Enter"/> if the awaited operation has completed synchronously.</summary>
    public static void Exit()
    {
        if (Current == Instance) SetSynchronizationContext(null);
    }

    public override void Post(SendOrPostCallback d, object? state) => d(state);
}
