using Pinyon.Messages;

namespace Pinyon.Peering.Connections.Serving;

/// <summary>
/// Limits the number of in-progress requests on one incoming peer connection. There are separate limits for urgent
/// requests (such as invalidation and replication), for loads and for all other requests, so that no category can
/// starve another.
/// </summary>
/// <remarks>
/// A request that completes synchronously is not counted. <see cref="HasPermit"/> and <see cref="Acquire"/> need no
/// lock between them, because only the connection's I/O thread calls them.
/// </remarks>
/// <param name="maxBytes">The total message size at which a category accepts no more requests.</param>
/// <param name="totals">The sizes on all connections of the port, to which the same limit applies.</param>
internal sealed class PeerRequestLimiter(long maxBytes, PeerRequestLimiter.Totals totals)
{
    // The maximum number of in-progress requests in each category:
    //   * Urgent requests (invalidation and replication) have their own limit, because other requests wait for them.
    //   * Loads have the highest limit, because they are small and may wait seconds for the origin.
    //   * Other requests have a lower limit, because each may hold a 64 KB value while it waits.

    public const int MaxUrgent = 4_096;
    public const int MaxLoads = 16_384;
    public const int MaxOthers = 4_096;

    /// <summary>The size of a connection's requests in one category that other connections cannot take away.</summary>
    public const int GuaranteedBytes = 128 << 10;

    private const int Urgent = 0;
    private const int Loads = 1;
    private const int Others = 2;

    private static readonly int[] Limits = [MaxUrgent, MaxLoads, MaxOthers];

    private readonly int[] _inProgress = new int[Limits.Length];
    private readonly long[] _bytesInProgress = new long[Limits.Length];

    public bool HasPermit(PeerOperation operation)
    {
        int category = CategoryOf(operation);
        long bytes = Volatile.Read(ref _bytesInProgress[category]);
        if (Volatile.Read(ref _inProgress[category]) >= Limits[category] || bytes >= maxBytes) return false;

        // A write skips a replica that rejects it, so urgent requests do not depend on other connections.
        return category is Urgent || bytes < GuaranteedBytes || Volatile.Read(ref totals.Bytes[category]) < maxBytes;
    }

    public void Acquire(PeerOperation operation, int messageBytes) => Add(CategoryOf(operation), 1, messageBytes);

    public void Release(PeerOperation operation, int messageBytes) => Add(CategoryOf(operation), -1, -messageBytes);

    private void Add(int category, int requests, int bytes)
    {
        Interlocked.Add(ref _inProgress[category], requests);
        Interlocked.Add(ref _bytesInProgress[category], bytes);
        Interlocked.Add(ref totals.Bytes[category], bytes);
    }

    private static int CategoryOf(PeerOperation operation)
    {
        if (operation.WaitsForLoads()) return Loads;
        return operation.IsUrgent() ? Urgent : Others;
    }

    /// <summary>The size of the requests that are in progress on all connections of a peer port.</summary>
    internal sealed class Totals
    {
        /// <summary>The size for each category, in bytes.</summary>
        public long[] Bytes { get; } = new long[Limits.Length];
    }
}
