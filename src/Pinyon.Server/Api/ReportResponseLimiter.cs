namespace Pinyon.Server.Api;

/// <summary>
/// Limits the REST and gRPC responses that are built from members' reports and are being sent. In a large cluster, such
/// a response holds megabytes of memory until its client has read it.
/// </summary>
internal sealed class ReportResponseLimiter
{
    public const int MaxConcurrentResponses = 16;

    private readonly MemoryBudget _permits = new(MaxConcurrentResponses);

    /// <summary>Returns the permit for one response. Dispose it once, after the response has been sent.</summary>
    /// <exception cref="ApiException">All permits are in use.</exception>
    public IDisposable Acquire() => _permits.TryReserve(1)
        ? new BudgetReservation(_permits, 1)
        : throw new ApiException(ApiError.Busy, "Too many reports are being sent. Try again.");
}
