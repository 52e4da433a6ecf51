namespace Pinyon.Placement;

/// <summary>
/// The slots that one member stores, for each replica count that a group can have. A group with more replicas stores
/// more slots on the member. Instances are immutable.
/// </summary>
internal sealed class ReplicaSlots : IEquatable<ReplicaSlots>
{
    private readonly SlotSet[] _sets;

    private ReplicaSlots(SlotSet[] sets) => _sets = sets;

    public static ReplicaSlots Empty { get; } = new([SlotSet.Empty]);

    /// <summary>The highest replica count that has its own set. Higher counts share that set.</summary>
    public int MaxReplicaCount => _sets.Length - 1;

    /// <summary>The slots that the member stores for at least one replica count.</summary>
    public SlotSet Any => _sets[^1];

    /// <summary>Returns the slots that the member stores of a group with the given replica count.</summary>
    public SlotSet this[int replicaCount] => _sets[Math.Min(replicaCount, MaxReplicaCount)];

    public static ReplicaSlots operator |(ReplicaSlots left, ReplicaSlots right)
    {
        if (left.Any.IsEmpty) return right;
        if (right.Any.IsEmpty) return left;
        return Create(Math.Max(left.MaxReplicaCount, right.MaxReplicaCount), count => left[count] | right[count]);
    }

    /// <summary>Adds slots for every replica count.</summary>
    public static ReplicaSlots operator |(ReplicaSlots left, SlotSet right) =>
        right.IsEmpty ? left : Create(left.MaxReplicaCount, count => left[count] | right);

    public static ReplicaSlots operator &(ReplicaSlots left, SlotSet right) =>
        left.Any.IsEmpty ? left : Create(left.MaxReplicaCount, count => left[count] & right);

    public static ReplicaSlots operator -(ReplicaSlots left, SlotSet right) =>
        left.Any.IsEmpty ? left : Create(left.MaxReplicaCount, count => left[count] - right);

    /// <summary>Creates the sets for the replica counts from 0 to <paramref name="maxReplicaCount"/>.</summary>
    /// <param name="maxReplicaCount">The highest replica count.</param>
    /// <param name="getSlots">Returns the slots for a replica count. Those of lower counts are added to them.</param>
    public static ReplicaSlots Create(int maxReplicaCount, Func<int, SlotSet> getSlots)
    {
        var sets = new SlotSet[maxReplicaCount + 1];
        SlotSet lower = SlotSet.Empty;
        for (int count = 0; count < sets.Length; count++)
        {
            lower = getSlots(count) | lower;
            sets[count] = lower;
        }

        return lower.IsEmpty ? Empty : new ReplicaSlots(sets);
    }

    /// <summary>Returns the union of several instances, for each replica count.</summary>
    public static ReplicaSlots Union(ReplicaSlots[] all) =>
        Create(all.Max(each => each.MaxReplicaCount), count => SlotSet.Union(all, each => each[count]));

    /// <summary>
    /// Returns the slots that this instance has, and <paramref name="other"/> lacks, for at least one replica count.
    /// </summary>
    public SlotSet GetSlotsMissingFrom(ReplicaSlots other) => Create(
        Math.Max(MaxReplicaCount, other.MaxReplicaCount), count => this[count] - other[count]).Any;

    public bool Equals(ReplicaSlots? other)
    {
        if (other is null) return false;
        for (int count = 0; count <= Math.Max(MaxReplicaCount, other.MaxReplicaCount); count++)
        {
            if (!this[count].Equals(other[count])) return false;
        }

        return true;
    }

    public override bool Equals(object? obj) => Equals(obj as ReplicaSlots);

    public override int GetHashCode() => Any.GetHashCode();
}
