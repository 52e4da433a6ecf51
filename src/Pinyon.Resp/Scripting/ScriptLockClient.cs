using Pinyon.Requests;
using Pinyon.Transactions;

namespace Pinyon.Resp.Scripting;

/// <summary>Takes and releases a script's locks in the <see cref="ScriptLockTable"/> of each owner.</summary>
/// <remarks>
/// All slots are requested at once. A script that waits for a slot keeps only lower slots, which rules out deadlocks.
/// </remarks>
internal sealed class ScriptLockClient(CacheGroup group, CacheKey[] keys, TimeProvider time, TimeSpan timeout)
{
    private const int MinRetryMilliseconds = 1;
    private const int MaxRetryMilliseconds = 50;

    private readonly Guid _token = Guid.NewGuid();
    private readonly CacheKey[][] _slots =
        [.. keys.GroupBy(key => group.GetSlot(key)).OrderBy(static slot => slot.Key).Select(Enumerable.ToArray)];

    private long _renewedAt = time.GetTimestamp();

    private TimeSpan LockDuration => ScriptLockTable.TimeoutsPerLock * timeout;

    /// <summary>Waits before the next attempt on locked keys, and the longer, the longer they were locked.</summary>
    /// <exception cref="CacheException">The keys have stayed locked for the whole timeout.</exception>
    public static Task WaitToRetryAsync(TimeProvider time, long startedAt, TimeSpan timeout)
    {
        TimeSpan waited = time.GetElapsedTime(startedAt);
        double delay = Math.Clamp(waited.TotalMilliseconds / 8, MinRetryMilliseconds, MaxRetryMilliseconds);
        return waited < timeout
            ? Task.Delay(TimeSpan.FromMilliseconds(delay), time, CancellationToken.None)
            : throw new CacheException(CacheFailure.Busy, "Other scripts kept the keys locked. Nothing was written.");
    }

    /// <summary>Takes the locks. They expire after twice the timeout, which leaves time to write the changes.</summary>
    /// <exception cref="CacheException">An owner failed, or the keys stayed locked for the whole timeout.</exception>
    public async ValueTask AcquireAsync(long startedAt)
    {
        for (CacheKey[][] missing = _slots; missing.Length > 0;)
        {
            int refused = Array.FindIndex(await SendAsync(missing, LockDuration), IsRefused);
            if (refused < 0) return;

            missing = missing[refused..];
            await SendAsync(missing[1..], TimeSpan.Zero);
            await WaitToRetryAsync(time, startedAt, timeout);
        }
    }

    /// <summary>Makes the locks last for at least one and a half more timeouts.</summary>
    public ValueTask RenewAsync()
    {
        if (time.GetElapsedTime(_renewedAt) < timeout / 2) return default;
        _renewedAt = time.GetTimestamp();
        return TrySetDurationAsync(LockDuration);
    }

    public ValueTask ReleaseAsync() => TrySetDurationAsync(TimeSpan.Zero);

    // A member that is embedded in an application has no lock table.
    private static bool IsRefused(ItemOutcome outcome) =>
        !outcome.CannotRunAtOwner && outcome.GetProcedureResult().IsEmpty;

    private async ValueTask TrySetDurationAsync(TimeSpan duration)
    {
        try
        {
            await SendAsync(_slots, duration);
        }
        catch (CacheException)
        {
            // The locks expire by themselves.
        }
    }

    private ValueTask<ItemOutcome[]> SendAsync(CacheKey[][] slots, TimeSpan duration) =>
        group.TransactAsync(Array.ConvertAll(slots, slot => new ProcedureCall(
            ScriptLockTable.ProcedureName,
            TransactionKind.ReadOnly,
            slot,
            ScriptLockTable.CreateRequest(_token, duration, slot))));
}
