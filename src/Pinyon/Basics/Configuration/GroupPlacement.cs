namespace Pinyon;

/// <summary>Specifies how the keys of a group are divided among the members.</summary>
public enum GroupPlacement
{
    /// <summary>Every member owns a share of the keys, so more members add memory and throughput.</summary>
    Sharded,

    /// <summary>
    /// One member owns all keys, so the group must fit on one node. The pipelines, transactions and scripts of Redis
    /// clients then run there in one round trip.
    /// </summary>
    SingleOwner,
}
