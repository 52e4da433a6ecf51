namespace Pinyon.Transactions;

/// <summary>
/// Lets an optimistic transaction that keeps restarting take locks for one short attempt. A node grants one such turn
/// at a time, for at most a tenth of the time, so read-only clients neither starve nor stall writers.
/// </summary>
internal sealed class TransactionTurnLimiter(TimeProvider time, BackgroundTasks tasks)
{
    private const int PausePerTurn = 9;

    private static readonly TimeSpan TurnTimeout = TimeSpan.FromMilliseconds(100);

    private long _nextTurnAt = long.MinValue;

    /// <summary>Returns a turn, which ends when it is disposed, or null if none is due.</summary>
    /// <param name="abort">Releases the transaction's locks if the turn lasts too long.</param>
    public IDisposable? TryTake(Func<Task> abort)
    {
        long now = time.GetTimestamp();
        long due = Volatile.Read(ref _nextTurnAt);
        if (now < due || Interlocked.CompareExchange(ref _nextTurnAt, long.MaxValue, due) != due) return null;

        ITimer timer = time.CreateTimer(_ => tasks.Observe(abort()), null, TurnTimeout, Timeout.InfiniteTimeSpan);
        return new Turn(this, timer, now);
    }

    private void End(long startedAt)
    {
        long now = time.GetTimestamp();
        Volatile.Write(ref _nextTurnAt, now + (PausePerTurn * (now - startedAt)));
    }

    private sealed class Turn(TransactionTurnLimiter limiter, ITimer timer, long startedAt) : IDisposable
    {
        public void Dispose()
        {
            timer.Dispose();
            limiter.End(startedAt);
        }
    }
}
