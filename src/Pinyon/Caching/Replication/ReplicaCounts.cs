namespace Pinyon.Replication;

/// <summary>
/// An immutable snapshot of one group's replica count on each member. It determines where this node replicates to.
/// </summary>
/// <remarks>
/// A member's own count decides which slots it stores as a replica, and therefore which entries it serves after their
/// owner has failed. An owner must maintain exactly those entries, so it follows each receiver's count, not its own.
/// </remarks>
/// <param name="own">This node's count. It is also assumed for members that have not announced a count.</param>
/// <param name="differing">The counts that differ from <paramref name="own"/>, by member name.</param>
internal sealed class ReplicaCounts(int own, Dictionary<string, int>? differing = null)
{
    /// <summary>The lowest count of any member.</summary>
    public int Lowest { get; } = differing is { Count: > 0 } ? Math.Min(own, differing.Values.Min()) : own;

    /// <summary>The highest count of any member. If it is 0, no member stores replicas of the group.</summary>
    public int Highest { get; } = differing is { Count: > 0 } ? Math.Max(own, differing.Values.Max()) : own;

    /// <summary>Returns the replica count of the member with the given name.</summary>
    public int GetCount(string member) =>
        differing is { Count: > 0 } && differing.TryGetValue(member, out int count) ? count : own;
}
