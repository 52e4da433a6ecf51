using Pinyon.Peering;
using Pinyon.Store;

namespace Pinyon.AspNetCore.Configuration;

/// <summary>Checks the memory budgets for entries and large messages against the available memory.</summary>
internal static class MemoryLimit
{
    /// <summary>The bytes that a node may use: 90% of the machine or container, but no more than is free.</summary>
    /// <remarks>
    /// <see cref="GCMemoryInfo.TotalAvailableMemoryBytes"/> is unsuitable: it reports the limit of the managed heap if
    /// there is one, and entries are stored outside that heap.
    /// </remarks>
    public static long AvailableBytes =>
        Math.Min(GC.GetGCMemoryInfo().HighMemoryLoadThresholdBytes, EntryStore.AvailableBytes);

    /// <summary>
    /// Returns true if the message budget fits beside the entries. The default message budget is always accepted, even
    /// in a small container, because messages use memory only while they are in flight.
    /// </summary>
    public static bool Fits(long entryBytes, long messageBytes, long availableBytes) =>
        messageBytes <= new PeeringOptions().MaxInFlightBytes
        || messageBytes <= availableBytes - Math.Max(entryBytes, 0);
}
