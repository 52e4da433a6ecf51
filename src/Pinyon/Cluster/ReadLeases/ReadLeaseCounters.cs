namespace Pinyon.ReadLeases;

/// <summary>Issues unique IDs for the read leases that this node holds, and counts the leases that were lost.</summary>
internal sealed class ReadLeaseCounters
{
    private long _lastId;

    /// <summary>
    /// The number of read leases that expired unexpectedly while their near-cache entries were in use.
    /// </summary>
    public StripedCounter Lost { get; } = new();

    public long NextId() => Interlocked.Increment(ref _lastId);
}
