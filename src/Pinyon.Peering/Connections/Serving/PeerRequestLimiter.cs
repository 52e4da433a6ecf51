using Pinyon.Messages;

namespace Pinyon.Peering.Connections.Serving;

/// <summary>
/// Limits the number of in-progress requests on one incoming peer connection. Urgent requests, loads and other requests
/// have separate limits, so that no category can starve another.
/// </summary>
/// <remarks>
/// Requests that complete synchronously need no permit. Only the connection's reading thread acquires permits, so a
/// permit that this thread finds available stays available until it is acquired.
/// </remarks>
internal sealed class PeerRequestLimiter
{
    // Urgent requests (invalidation and replication) unblock other requests, so they must never wait behind them. Loads
    // may wait seconds for the origin but are small, so their limit is higher. Other requests wait for invalidations or
    // replicas, and each may hold a 64 KB value.

    public const int MaxUrgent = 4_096;
    public const int MaxLoads = 16_384;
    public const int MaxOthers = 4_096;

    private const int Urgent = 0;
    private const int Loads = 1;
    private const int Others = 2;

    private static readonly int[] Limits = [MaxUrgent, MaxLoads, MaxOthers];

    private readonly int[] _inProgress = new int[Limits.Length];

    public bool HasPermit(PeerOperation operation)
    {
        int category = CategoryOf(operation);
        return Volatile.Read(ref _inProgress[category]) < Limits[category];
    }

    /// <summary>
    /// Returns whether more than one request in the category of <paramref name="operation"/> is in progress.
    /// </summary>
    public bool HasMultipleInProgress(PeerOperation operation) =>
        Volatile.Read(ref _inProgress[CategoryOf(operation)]) > 1;

    public void Acquire(PeerOperation operation) => Interlocked.Increment(ref _inProgress[CategoryOf(operation)]);

    public void Release(PeerOperation operation) => Interlocked.Decrement(ref _inProgress[CategoryOf(operation)]);

    private static int CategoryOf(PeerOperation operation)
    {
        if (operation.WaitsForLoads()) return Loads;
        return operation.IsUrgent() ? Urgent : Others;
    }
}
