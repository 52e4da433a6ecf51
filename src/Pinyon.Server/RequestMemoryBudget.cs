using Pinyon.Budgets;

namespace Pinyon.Server;

/// <summary>
/// An amount of memory that client requests reserve in order of arrival. A request that needs more than the whole
/// budget uses it alone.
/// </summary>
/// <param name="maxBytes">The size of the budget in bytes.</param>
/// <param name="time">The clock for the wait timeout.</param>
internal sealed class RequestMemoryBudget(long maxBytes, TimeProvider time)
{
    /// <summary>The size in bytes of the smallest reservation that counts. A smaller one never waits.</summary>
    public const int MinCountedBytes = MemoryBudget.MaxUncountedBytes + 1;

    private readonly MemoryBudget _budget = new(maxBytes, time);

    public long ReservedBytes => _budget.Statistics.Bytes;

    /// <summary>Reserves <paramref name="bytes"/> without waiting. Returns null if they do not fit now.</summary>
    public BudgetReservation? TryReserve(long bytes) => _budget.TryReserve(bytes);

    /// <summary>Reserves <paramref name="bytes"/>, and waits up to <paramref name="timeout"/> until they fit.</summary>
    /// <returns>An object whose disposal releases the bytes, or null if the wait timed out.</returns>
    public ValueTask<BudgetReservation?> ReserveAsync(
        long bytes, TimeSpan timeout, CancellationToken cancellationToken) =>
        _budget.ReserveAsync(bytes, timeout, cancellationToken);
}
