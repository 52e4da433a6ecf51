using System.Collections.Concurrent;

namespace Pinyon.Simulation.Tests;

/// <summary>Runs the worlds of many seeds on several threads.</summary>
/// <param name="seeds">The seeds.</param>
/// <param name="count">Their number.</param>
internal sealed class SeedRun(IEnumerable<int> seeds, int count)
{
    private readonly IEnumerator<int> _seeds = seeds.GetEnumerator();
    private readonly Lock _lock = new();
    private readonly long _began = TimeProvider.System.GetTimestamp();
    private readonly SortedDictionary<string, (int Seeds, TimeSpan Time)> _kinds = new(StringComparer.Ordinal);
    private Thread[] _threads = [];
    private TimeSpan _virtualTime;
    private long _operations;
    private long _faults;
    private ulong _trace;
    private volatile bool _isStopped;

    public int Count => count;

    /// <summary>The number of seeds that have completed.</summary>
    public int Done { get; private set; }

    public TimeSpan Elapsed => TimeProvider.System.GetElapsedTime(_began);

    /// <summary>A hash of all runs. It depends only on the seeds, not on threads or processes.</summary>
    public ulong Trace => _trace;

    public ConcurrentQueue<SimulationException> Failures { get; } = [];

    public void Start(int threads)
    {
        _threads = [.. Enumerable.Range(0, threads).Select(_ => new Thread(Run) { IsBackground = true })];
        Array.ForEach(_threads, thread => thread.Start());
    }

    /// <summary>Stops starting new seeds.</summary>
    public void Stop() => _isStopped = true;

    /// <summary>Waits until all threads have exited.</summary>
    public void Wait() => Array.ForEach(_threads, thread => thread.Join());

    /// <summary>Waits until all threads have exited or the timeout has passed.</summary>
    /// <returns>Whether all threads have exited.</returns>
    public bool Wait(TimeSpan timeout)
    {
        long began = TimeProvider.System.GetTimestamp();
        return _threads.All(thread =>
        {
            TimeSpan left = timeout - TimeProvider.System.GetElapsedTime(began);
            return thread.Join(left > TimeSpan.Zero ? left : TimeSpan.Zero);
        });
    }

    public string Summary(int threads)
    {
        double each = 1.0 / Math.Max(1, Done);
        return $"{Done:N0} seeds, {Failures.Count} failed; a seed has {_virtualTime.TotalSeconds * each:N0} s, "
            + $"{_operations * each:N0} operations and {_faults * each:N1} faults; "
            + $"{Done / Elapsed.TotalSeconds:N1} seeds/s on {threads} threads; trace {Trace:x}";
    }

    /// <summary>Returns a line for each kind of world: its seeds, their mean real time, and its failures.</summary>
    public IEnumerable<string> SummarizeKinds()
    {
        foreach ((string kind, (int done, TimeSpan time)) in _kinds)
        {
            int[] failed = [.. Failures.Where(each => each.Kind == kind).Select(each => each.Seed).Order()];
            string examples = string.Join(' ', failed.Take(5));
            yield return $"{kind,-32}{done,7} seeds{time.TotalMilliseconds / done,7:F1} ms{failed.Length,6} failed  "
                + examples;
        }
    }

    private void Run()
    {
        while (TryTake(out int seed))
        {
            long began = TimeProvider.System.GetTimestamp();
            try
            {
                SimulationResult life = Simulation.Execute(Worlds.Of(seed), seed);
                ulong trace = life.Trace();
                lock (_lock)
                {
                    _virtualTime += life.Time;
                    _operations += life.Requests;
                    _faults += life.Events.Faults;
                    _trace ^= trace;
                }
            }
            catch (SimulationException failure)
            {
                Failures.Enqueue(failure);
            }

            lock (_lock)
            {
                string kind = Worlds.KindOf(seed);
                (int done, TimeSpan time) = _kinds.GetValueOrDefault(kind);
                _kinds[kind] = (done + 1, time + TimeProvider.System.GetElapsedTime(began));
                Done++;
            }
        }
    }

    private bool TryTake(out int seed)
    {
        lock (_lock)
        {
            bool isThere = !_isStopped && _seeds.MoveNext();
            seed = isThere ? _seeds.Current : 0;
            return isThere;
        }
    }
}
