using Pinyon.EntityFrameworkCore.Drivers;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>
/// Runs the loop that reads one database's counters, while hits or joining instances need readings. Durations are in
/// milliseconds. This class is thread-safe.
/// </summary>
/// <param name="host">Provides the clocks, and owns the loop.</param>
/// <param name="link">Is told when the readings pause.</param>
/// <param name="reader">Is disconnected when the loop ends.</param>
/// <param name="read">Takes and judges one reading, and returns the pause before the next one.</param>
internal sealed class ReadingSchedule(MonitorHost host, DatabaseLink link, CounterReader reader, Func<Task<long>> read)
{
    /// <summary>The shortest usual time between the starts of two readings.</summary>
    public const long Interval = 1000;

    /// <summary>The time after a hit of an old entry for which the readings continue.</summary>
    private const long DemandDuration = 5000;

    /// <summary>The time after the last reading for a hit at which the connection is closed.</summary>
    private const long IdleTimeout = 60_000;

    private readonly OrderedLock _lock = new();

    /// <summary>Ends the pause of the running loop, or is null if no loop runs.</summary>
    private TaskCompletionSource? _wake;

    private long _demandedUntil = long.MinValue / 2;
    private long _refreshedAt = long.MinValue / 2;
    private long _hurriesUntil;

    /// <summary>Whether readings should follow each other quickly, because an instance is joining.</summary>
    public bool IsHurried => host.Now < Volatile.Read(ref _hurriesUntil);

    private bool NeedsReadings => host.Now < Volatile.Read(ref _demandedUntil) || IsHurried;

    /// <summary>Starts a reading now, or after the running one.</summary>
    public void Wake()
    {
        using (_lock.Enter())
        {
            if (_wake is not null)
            {
                _wake.TrySetResult();
                return;
            }

            ResetWake();
            host.Tasks.RunWithoutContext(RunAsync);
        }
    }

    /// <summary>Starts one reading, and returns true, unless this method has done so within an interval.</summary>
    public bool TryRefresh(long interval)
    {
        using (_lock.Enter())
        {
            if (host.Now - _refreshedAt < interval) return false;

            _refreshedAt = host.Now;
            Wake();
            return true;
        }
    }

    /// <summary>Keeps the readings going, and starts one at once if they had paused or are overdue.</summary>
    public void Demand(bool isOverdue)
    {
        using (_lock.Enter())
        {
            bool wasIdle = host.Now >= _demandedUntil;
            _demandedUntil = host.Now + DemandDuration;
            if (wasIdle || isOverdue) Wake();
        }
    }

    /// <summary>Makes the schedule <see cref="IsHurried"/> for a moment.</summary>
    public void Hurry()
    {
        using (_lock.Enter())
        {
            bool wasHurried = IsHurried;
            _hurriesUntil = host.Now + Interval;
            if (!wasHurried) Wake();
        }
    }

    /// <summary>Drops the requests that arrived during a reading, if another reading follows anyway.</summary>
    public void OnAnswered()
    {
        using (_lock.Enter())
        {
            if (host.Now < _demandedUntil) ResetWake();
        }
    }

    /// <summary>Pauses the loop, and returns whether a request for a reading has ended the pause.</summary>
    public ValueTask<bool> WaitForWakeAsync(long milliseconds) => _wake!.Task.CompletesWithinAsync(
        TimeSpan.FromMilliseconds(Math.Max(0, milliseconds)), host.Time, host.Tasks.Stopping);

    private void ResetWake() => _wake = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

    private async Task RunAsync()
    {
        BackgroundQueries.Begin();
        try
        {
            do
            {
                using (_lock.Enter()) ResetWake();
                long pause = await read();
                if (NeedsReadings) await WaitForWakeAsync(pause);
            }
            while (NeedsReadings || await WaitWhileIdleAsync());
        }
        catch (Exception)
        {
            // The node is stopping. After any other failure, no reading confirms an entry until the next demand.
            await reader.DisposeAsync();
            link.OnIdle();
            using (_lock.Enter()) _wake = null;
            throw;
        }
    }

    // Returns false if the loop ends. Only an instance that has served old entries keeps its connection for a while.
    private async Task<bool> WaitWhileIdleAsync()
    {
        link.OnIdle();
        if (await WaitForWakeAsync(Volatile.Read(ref _demandedUntil) + IdleTimeout - host.Now)) return true;

        await reader.DisposeAsync();
        using (_lock.Enter())
        {
            if (!_wake!.Task.IsCompleted) _wake = null;
            return _wake is not null;
        }
    }
}
