namespace Pinyon.Server;

/// <summary>
/// A background service that returns unused managed heap memory to the operating system after a burst of traffic.
/// </summary>
/// <remarks>
/// Cache entries are stored in native memory, so the managed heap holds only messages in transit and is normally small.
/// After a burst, the process allocates so little that the garbage collector does not run, and the grown heap would
/// stay committed for hours. This service detects that state and forces a compacting collection.
/// </remarks>
/// <param name="time">The clock for the periodic check.</param>
internal sealed class HeapTrimmer(TimeProvider time) : IHostedService, IDisposable
{
    /// <summary>The heap size, in bytes, below which a collection is never forced.</summary>
    private const long MinHeapBytes = 32 << 20;

    /// <summary>
    /// The maximum number of check intervals for which a forced collection is postponed while the node is busy. A GC
    /// pause on a busy node would delay many requests.
    /// </summary>
    private const int MaxPostponements = 30;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The node counts as busy if the process uses more than this much CPU time during one check interval.
    /// </summary>
    private static readonly TimeSpan BusyCpuThreshold = Interval / 20;

    private ITimer? _timer;
    private long _baselineBytes;
    private int _lastCollectionCount;
    private TimeSpan _lastCpuTime;
    private int _postponements;

    public Task StartAsync(CancellationToken cancellationToken)
    {
        _timer = time.CreateTimer(static trimmer => ((HeapTrimmer)trimmer!).TrimIfIdle(), this, Interval, Interval);
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken)
    {
        Dispose();
        return Task.CompletedTask;
    }

    public void Dispose() => _timer?.Dispose();

    /// <summary>
    /// Returns the size of the managed heap in bytes: the memory committed at the last collection or the memory
    /// allocated now, whichever is larger.
    /// </summary>
    private static long GetHeapSize() =>
        Math.Max(GC.GetGCMemoryInfo(GCKind.Any).TotalCommittedBytes, GC.GetTotalMemory(forceFullCollection: false));

    /// <summary>
    /// Forces a compacting collection if the heap is much larger than it was after the previous one, and the garbage
    /// collector has not run since the last check. The node is then nearly idle, so a pause of about 50 ms delays few
    /// requests.
    /// </summary>
    private void TrimIfIdle()
    {
        int collections = GC.CollectionCount(0);
        bool isQuiet = collections == _lastCollectionCount;
        _lastCollectionCount = collections;
        TimeSpan cpuTime = Environment.CpuUsage.TotalTime;
        bool isBusy = cpuTime - _lastCpuTime > BusyCpuThreshold;
        _lastCpuTime = cpuTime;
        if (!isQuiet || (isBusy && ++_postponements < MaxPostponements)) return;
        _postponements = 0;
        // Halve the remembered heap size from the last forced collection. That size may have been a short peak, and
        // would otherwise keep the threshold for the next collection too high forever.
        _baselineBytes /= 2;
        if (GetHeapSize() < MinHeapBytes + (2 * _baselineBytes)) return;
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        _baselineBytes = GetHeapSize();
        _lastCollectionCount = GC.CollectionCount(0);
    }
}
