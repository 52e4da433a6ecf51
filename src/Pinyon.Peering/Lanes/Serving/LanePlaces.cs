using Pinyon.Peers;

namespace Pinyon.Peering.Lanes.Serving;

/// <summary>
/// Limits the number of in-progress requests on one incoming peer connection. Urgent requests, loads and other requests
/// have separate limits, so that no category can starve another.
/// </summary>
/// <remarks>
/// Requests that complete synchronously need no permit. Only the connection's reading thread acquires permits, so a
/// permit that this thread finds available stays available until it is acquired.
/// </remarks>
internal sealed class LanePlaces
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

    private static readonly int[] Most = [MaxUrgent, MaxLoads, MaxOthers];

    private readonly int[] _taken = new int[Most.Length];

    public bool IsFree(PeerOperation operation)
    {
        int place = ClassOf(operation);
        return Volatile.Read(ref _taken[place]) < Most[place];
    }

    /// <summary>
    /// Returns whether more than one request in the category of <paramref name="operation"/> is in progress.
    /// </summary>
    public bool IsShared(PeerOperation operation) => Volatile.Read(ref _taken[ClassOf(operation)]) > 1;

    public void Take(PeerOperation operation) => Interlocked.Increment(ref _taken[ClassOf(operation)]);

    public void GiveBack(PeerOperation operation) => Interlocked.Decrement(ref _taken[ClassOf(operation)]);

    private static int ClassOf(PeerOperation operation)
    {
        if (operation.WaitsForLoads()) return Loads;
        return operation.IsUrgent() ? Urgent : Others;
    }
}
