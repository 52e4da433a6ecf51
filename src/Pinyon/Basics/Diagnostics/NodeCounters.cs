namespace Pinyon.Diagnostics;

/// <summary>
/// The live counters of this node's communication with other members. <see cref="NodeStatistics"/> is their public
/// snapshot.
/// </summary>
internal sealed class NodeCounters
{
    public StripedCounter PeerCalls { get; } = new();

    public StripedCounter PeerErrors { get; } = new();

    public StripedCounter PeerRequests { get; } = new();

    public StripedCounter RingMismatches { get; } = new();

    public StripedCounter Redirects { get; } = new();

    public StripedCounter WritesPastDeadline { get; } = new();

    public StripedCounter SlotsMigrated { get; } = new();

    public StripedCounter EntriesMigrated { get; } = new();

    public StripedCounter BytesMigrated { get; } = new();

    public StripedCounter EntriesDroppedAfterOutage { get; } = new();

    public StripedCounter LeaseWaits { get; } = new();

    public StripedCounter LockWaits { get; } = new();

    public StripedCounter TransactionRestarts { get; } = new();

    public StripedCounter MembershipErrors { get; } = new();
}
