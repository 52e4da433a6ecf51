namespace Pinyon.Scheduling;

/// <summary>
/// Keeps Pinyon's continuations off the synchronization context and task scheduler of the application, which may block
/// them. Every entry point that can reach an <c>await</c> leaves the caller's context first.
/// </summary>
/// <remarks>
/// The call stays on its thread, with a context that posts to the thread pool. An <c>await</c> prefers that context to
/// the current scheduler. See docs/internals/decisions.md#caller-threads.
/// </remarks>
internal readonly ref struct CallerContext
{
    private static readonly PinyonContext ThreadPoolContext = new();

    private readonly SynchronizationContext? _original;
    private readonly bool _isReplaced;

    private CallerContext(SynchronizationContext? original)
    {
        _original = original;
        _isReplaced = true;
    }

    /// <summary>Leaves the application's context, if there is one, until the result is disposed.</summary>
    public static CallerContext Leave()
    {
        SynchronizationContext? current = SynchronizationContext.Current;
        bool canStay = current is null ? TaskScheduler.Current == TaskScheduler.Default : current is PinyonContext;
        if (canStay) return default;

        SynchronizationContext.SetSynchronizationContext(ThreadPoolContext);
        return new CallerContext(current);
    }

    /// <summary>
    /// Leaves the application's context in a method with the <c>async</c> modifier. The runtime restores the context
    /// whenever such a method returns to its caller, so an iterator must leave again after each <c>yield</c>.
    /// </summary>
    public static void LeaveInAsyncMethod() => _ = Leave();

    public void Dispose()
    {
        if (_isReplaced) SynchronizationContext.SetSynchronizationContext(_original);
    }
}
