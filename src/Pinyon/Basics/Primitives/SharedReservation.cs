namespace Pinyon.Primitives;

/// <summary>Counts one buffer once in a <see cref="MemoryBudget"/>, for as long as any message refers to it.</summary>
internal sealed class SharedReservation(MemoryBudget budget, long bytes)
{
    private readonly OrderedLock _lock = new();
    private TaskCompletionSource<BudgetReservation?>? _whole;
    private int _holders;

    /// <summary>Returns a reservation for one more message, or null if the first holder's wait has timed out.</summary>
    public async ValueTask<BudgetReservation?> JoinAsync(TimeSpan timeout)
    {
        bool isFirst;
        TaskCompletionSource<BudgetReservation?> reserving;
        using (_lock.Enter())
        {
            isFirst = _holders++ == 0;
            if (isFirst) _whole = new();
            reserving = _whole!;
        }

        if (isFirst) reserving.SetResult(await budget.ReserveAsync(bytes, timeout, CancellationToken.None));
        BudgetReservation? whole = await reserving.Task;
        if (whole is not null) return new BudgetReservation(budget, bytes) { LeaveShared = () => Leave(whole) };

        Leave(whole: null);
        return null;
    }

    private void Leave(BudgetReservation? whole)
    {
        bool isLast;
        using (_lock.Enter()) isLast = --_holders == 0;
        if (isLast) whole?.Dispose();
    }
}
