namespace Pinyon.Resp.Cluster;

/// <summary>Consecutive slots that are announced at one node.</summary>
/// <param name="First">The first slot.</param>
/// <param name="Last">The last slot, which belongs to the range.</param>
/// <param name="Node">The node to which clients should send commands for these slots.</param>
internal readonly record struct SlotRange(int First, int Last, ClusterNode Node)
{
    public int Count => Last - First + 1;

    /// <summary>Formats the range as CLUSTER NODES does.</summary>
    public override string ToString() => Count == 1 ? $"{First}" : $"{First}-{Last}";
}
