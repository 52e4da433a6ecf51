using Pinyon.Peering;
using Pinyon.Store;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>Checks the memory budgets for entries and large messages against the available memory.</summary>
internal static class MemoryLimit
{
    /// <summary>
    /// The number of bytes that a node may use: 90% of the memory of the machine or container, or the free memory if
    /// that is less.
    /// </summary>
    /// <remarks>
    /// <see cref="GCMemoryInfo.TotalAvailableMemoryBytes"/> is unsuitable: it reports the limit of the managed heap if
    /// there is one, and entries are stored outside that heap.
    /// </remarks>
    public static long AvailableBytes =>
        Math.Min(GC.GetGCMemoryInfo().HighMemoryLoadThresholdBytes, EntryStore.AvailableBytes);

    /// <summary>
    /// Returns true if the memory budgets for cache entries and for large messages together fit into the available
    /// memory. A message budget up to the default size is always accepted, even in a small container, because messages
    /// use memory only while they are in transit.
    /// </summary>
    public static bool Fits(long entryBytes, long messageBytes, long availableBytes) =>
        messageBytes <= new PeeringOptions().MaxInFlightBytes
        || messageBytes <= availableBytes - Math.Max(entryBytes, 0);
}
