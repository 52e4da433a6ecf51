namespace Pinyon.Cluster;

/// <summary>What happened to a key at its owner, and must happen at its replicas (R9).</summary>
/// <param name="Key">The key.</param>
/// <param name="Version">The version that it was given.</param>
/// <param name="IsRemoval">It was removed; otherwise replicas get what the owner has when it sends.</param>
/// <param name="Place">Its place in the request.</param>
internal readonly record struct ReplicaWrite(CacheKey Key, ulong Version, bool IsRemoval = false, int Place = 0)
{
    /// <summary>This node wrote it in place of the slot's owner (R6).</summary>
    public bool IsInstead { get; init; }

    /// <summary>Such a write on its way to the slot's holder. It follows the slot until a holder has it.</summary>
    public bool IsForHolder { get; init; }

    /// <summary>Of its key and value, if a pass is to count it; else 0.</summary>
    public int Bytes { get; init; }
}
