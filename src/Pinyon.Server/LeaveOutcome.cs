namespace Pinyon.Server;

/// <summary>The result of the migration with which this node has left the cluster.</summary>
/// <param name="MigratedSlots">The number of slots that other members have taken over.</param>
/// <param name="MigratedEntries">The number of entries that this node has sent to other members.</param>
/// <param name="RemainingSlots">
/// The number of slots that this node still has, because the migration timed out or no member accepted them.
/// </param>
internal sealed record LeaveOutcome(long MigratedSlots, long MigratedEntries, long RemainingSlots);
