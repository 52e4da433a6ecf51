namespace Pinyon.Scheduling;

/// <summary>
/// Raises the thread pool's minimum thread count by one until disposed, to compensate for a blocked pool thread. The
/// pool's maximum is never changed.
/// </summary>
/// <remarks>
/// Above its minimum, the pool adds only a few threads per second. Under load, each new thread would pick up another
/// synchronous caller and block too, so no thread would be free to complete the requests.
/// </remarks>
internal sealed class SpareThread : IDisposable
{
    /// <summary>The maximum number of threads by which the thread pool's minimum is raised.</summary>
    public const int MaxSpareThreads = 512;

    private static readonly OrderedLock AdjustmentLock = new();
    private static int _blocked;
    private static int _applicationMinimum;
    private static int _lastSetMinimum;

    public SpareThread() => Adjust(1);

    public void Dispose() => Adjust(-1);

    private static void Adjust(int delta)
    {
        using (AdjustmentLock.Enter())
        {
            ThreadPool.GetMinThreads(out int minimum, out int completionPorts);
            if (minimum != _lastSetMinimum) _applicationMinimum = minimum;
            _blocked += delta;
            int wanted = _applicationMinimum + Math.Min(_blocked, MaxSpareThreads);
            _lastSetMinimum = ThreadPool.SetMinThreads(wanted, completionPorts) ? wanted : minimum;
        }
    }
}
