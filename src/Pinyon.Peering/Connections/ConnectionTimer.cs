using System.Runtime.CompilerServices;

namespace Pinyon.Peering.Connections;

/// <summary>
/// A timeout of a peer connection that costs no wake-up if the connection's requests are answered in time. This class
/// is thread-safe.
/// </summary>
/// <remarks>
/// Nearly every request is answered long before its timeout, but stopping a timer for each reply would be expensive.
/// All connections therefore share one <see cref="Ticker"/>, which is set to the earliest timeout. Each tick stops the
/// timers of all idle connections, so the number of ticks does not grow with the connections. Only a timer that is due
/// while requests are pending wakes the thread pool.
/// </remarks>
/// <param name="time">The clock. Timers with the same clock share their ticks.</param>
/// <param name="tryStop">
/// Returns true if the connection is idle, and will set the timer again for its next request. Must be brief.
/// </param>
/// <param name="onDue">Runs when the timer is due, unless it has been stopped.</param>
internal sealed class ConnectionTimer(TimeProvider time, Func<bool> tryStop, Action onDue)
{
    private const long Never = long.MaxValue;

    private static readonly ConditionalWeakTable<TimeProvider, Scheduler> Schedulers = [];
    private static readonly OrderedLock SchedulersLock = new();

    private readonly Scheduler _scheduler = GetScheduler(time);

    /// <summary>Makes the timer due at a timestamp of its clock, unless it is due earlier.</summary>
    public void Set(long dueAt) => _scheduler.Add(this, dueAt);

    /// <summary>Stops the timer. A tick in progress can still run the callbacks.</summary>
    public void Stop() => _scheduler.Remove(this);

    // The lock prevents a second scheduler, whose thread would never end.
    private static Scheduler GetScheduler(TimeProvider time)
    {
        using (SchedulersLock.Enter()) return Schedulers.GetValue(time, static time => new Scheduler(time));
    }

    private void Check(long dueAt)
    {
        if (tryStop()) return;
        if (dueAt > time.GetTimestamp()) Set(dueAt);
        else if (time != TimeProvider.System) onDue();
        else ThreadPool.UnsafeQueueUserWorkItem(static run => run(), onDue, preferLocal: false);
    }

    private sealed class Scheduler
    {
        /// <summary>Limits the ticks of many busy connections, because each tick checks all of them.</summary>
        private const int MaxTicksPerSecond = 100;

        private readonly OrderedLock _lock = new();
        private readonly TimeProvider _time;
        private readonly ITimer _ticker;
        private readonly Dictionary<ConnectionTimer, long> _dueTimes = [];
        private long _nextTickAt = Never;
        private long _earliestTickAt;

        public Scheduler(TimeProvider time)
        {
            _time = time;
            _ticker = Ticker.Create(time, "pinyon timeouts", Tick);
        }

        public void Add(ConnectionTimer timer, long dueAt)
        {
            using (_lock.Enter())
            {
                _dueTimes[timer] = Math.Min(dueAt, _dueTimes.GetValueOrDefault(timer, Never));
                dueAt = Math.Max(dueAt, _earliestTickAt);
                if (dueAt >= _nextTickAt) return;

                _nextTickAt = dueAt;
                double milliseconds = Math.Ceiling(_time.GetElapsedTime(_time.GetTimestamp(), dueAt).TotalMilliseconds);
                _ticker.Change(TimeSpan.FromMilliseconds(Math.Max(0, milliseconds)), Timeout.InfiniteTimeSpan);
            }
        }

        public void Remove(ConnectionTimer timer)
        {
            using (_lock.Enter())
            {
                if (!_dueTimes.Remove(timer) || _dueTimes.Count > 0) return;
                _nextTickAt = Never;
                _ticker.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            }
        }

        private void Tick()
        {
            KeyValuePair<ConnectionTimer, long>[] timers;
            using (_lock.Enter())
            {
                timers = [.. _dueTimes];
                _dueTimes.Clear();
                _earliestTickAt = _time.GetTimestamp() + (_time.TimestampFrequency / MaxTicksPerSecond);
                _nextTickAt = Never;
            }

            foreach ((ConnectionTimer timer, long dueAt) in timers) timer.Check(dueAt);
        }
    }
}
