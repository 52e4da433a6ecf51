namespace Pinyon.Blocking;

/// <summary>
/// Raises the thread pool's minimum thread count by one until disposed, to compensate for a blocked pool thread. The
/// pool's maximum is never changed.
/// </summary>
/// <remarks>
/// Without this, the pool adds only a few threads per second, and each new thread picks up another caller that blocks.
/// </remarks>
internal sealed class SpareThread : IDisposable
{
    /// <summary>The maximum number of threads by which the thread pool's minimum is raised.</summary>
    public const int Most = 512;

    private static readonly Lock Changing = new();
    private static int _blocked;
    private static int _ofApplication;
    private static int _lastSet;

    public SpareThread() => Change(1);

    public void Dispose() => Change(-1);

    private static void Change(int blocked)
    {
        lock (Changing)
        {
            ThreadPool.GetMinThreads(out int minimum, out int completionPorts);
            if (minimum != _lastSet) _ofApplication = minimum;
            _blocked += blocked;
            int wanted = _ofApplication + Math.Min(_blocked, Most);
            _lastSet = ThreadPool.SetMinThreads(wanted, completionPorts) ? wanted : minimum;
        }
    }
}
