namespace Pinyon.Loading;

/// <summary>The loads that one caller needs from one call of the loader.</summary>
/// <param name="Flights">The loads, one per key. Several require a batch loader.</param>
/// <param name="Purpose">The reason for the call.</param>
/// <param name="CreatedAt">The monotonic time of the request.</param>
/// <param name="Deadline">
/// The monotonic time until which the call may be queued. With null, it waits behind all calls that have one.
/// </param>
/// <param name="OnCompleted">Is invoked once with one result per key, possibly synchronously.</param>
internal sealed record LoadRequest(
    IReadOnlyList<Flight> Flights,
    LoadPurpose Purpose,
    TimeSpan CreatedAt,
    TimeSpan? Deadline,
    Action<IReadOnlyList<Flight>, LoadResult[]> OnCompleted);
