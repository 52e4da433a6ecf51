using System.Diagnostics;

namespace Pinyon.Loading;

/// <summary>Gives a loader an execution context without the ambient values of any caller.</summary>
/// <remarks>
/// A result is shared by all callers, and the loader may run on any node. It must therefore not depend on the request,
/// tenant, transaction or culture of the caller that happens to start it.
/// </remarks>
internal static class LoaderContext
{
    private static readonly ExecutionContext Empty = CaptureEmpty();

    /// <summary>Replaces the context of the calling async method by one that has only a trace.</summary>
    /// <returns>An activity that the caller must dispose, or null.</returns>
    public static Activity? Enter(Activity? trace)
    {
        ExecutionContext.Restore(Empty);
        if (trace is not { Id: { } id, IsStopped: false }) return null;

        // Baggage is a caller's data, so continue a trace that has some from its identifier alone.
        if (trace.Baggage.Any()) return new Activity("load").SetParentId(id).Start();
        Activity.Current = trace;
        return null;
    }

    // The runtime does not expose its empty context, but a new thread has it.
    private static ExecutionContext CaptureEmpty()
    {
        ExecutionContext? empty = null;
        var thread = new Thread(() => empty = ExecutionContext.Capture());
        thread.UnsafeStart();
        thread.Join();
        return empty!;
    }
}
