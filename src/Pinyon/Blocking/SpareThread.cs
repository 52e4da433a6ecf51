namespace Pinyon.Blocking;

/// <summary>Raises the minimum of the thread pool by one while one of its threads is blocked; never its maximum.
/// </summary>
/// <remarks>By itself the pool adds a few threads a second, and each takes the next caller that will block.</remarks>
internal sealed class SpareThread : IDisposable
{
    /// <summary>The most by which the minimum is raised.</summary>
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
