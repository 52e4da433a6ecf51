namespace Pinyon.Scheduling;

/// <summary>
/// A synchronization context for brief code that handles a member's reply. That code continues on the thread that
/// receives the reply, which is usually an <see cref="IoThread"/>, and so does not wake the thread pool.
/// </summary>
/// <remarks>
/// Everything that a send calls sees this context too, and may yield in order to leave a lock. Therefore only
/// <see cref="Continue"/> runs a caller on the current stack, and <see cref="Post"/> never does.
/// </remarks>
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

    /// <summary>Runs a caller whose reply has arrived. The current thread must hold no lock.</summary>
    public static void Continue(IThreadPoolWorkItem caller)
    {
        LockOrder.AssertNoneHeld();
        caller.Execute();
    }

    /// <summary>Queues a callback on the current I/O thread, or else on the thread pool.</summary>
    public override void Post(SendOrPostCallback d, object? state)
    {
        if (Current is IoThread thread) thread.Post(d, state);
        else base.Post(d, state);
    }
}
