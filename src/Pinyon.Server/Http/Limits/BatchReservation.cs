using Pinyon.Messages.Budget;

namespace Pinyon.Server.Http.Limits;

/// <summary>The memory that one batch request or scan has reserved. Disposing the reservation releases it.</summary>
/// <param name="budget">The budget for all batch requests.</param>
/// <param name="initial">The reservation that the request has waited for.</param>
internal sealed class BatchReservation(RequestMemoryBudget budget, BudgetReservation initial) : IDisposable
{
    private BudgetReservation? _extension;

    /// <summary>The part of the initial reservation that is for the values of a batch get, in bytes.</summary>
    public long ValueBytes { get; init; }

    /// <summary>The largest number of bytes that may be passed to <see cref="TryExtend"/>.</summary>
    public long MaxExtraBytes { get; init; }

    /// <summary>
    /// Reserves more memory, at most once. Never waits, because requests that wait while they hold memory could
    /// deadlock.
    /// </summary>
    /// <returns>False if the memory is in use.</returns>
    public bool TryExtend(long bytes)
    {
        _extension = budget.TryReserve(bytes);
        return _extension is not null;
    }

    /// <summary>
    /// Records that the request now waits for its client to read the response. If that takes longer than
    /// <see cref="MessageBudget.StallTimeout"/> while other requests wait for memory, <paramref name="abort"/> runs.
    /// </summary>
    public void MarkStalled(Action abort)
    {
        initial.MarkStalled(abort);
        _extension?.MarkStalled(abort);
    }

    public void Dispose()
    {
        _extension?.Dispose();
        initial.Dispose();
    }
}
