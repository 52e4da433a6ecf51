using Pinyon.Configuration;

namespace Pinyon.Server;

/// <summary>Restricts the managed heap to the part of a container's memory that the entries leave.</summary>
/// <remarks>
/// By default, the heap may grow to 75% of a container's limit, because the garbage collector does not know that the
/// entries need native memory. With the lower limit, it collects garbage before the kernel would kill the process.
/// </remarks>
internal static class HeapLimit
{
    /// <summary>
    /// Lowers the heap limit to <see cref="MemoryPlan.HeapBytes"/>. Does nothing if the heap has no limit, as outside a
    /// container, or already has a lower one.
    /// </summary>
    public static void Apply(MemoryPlan plan)
    {
        GCMemoryInfo heap = GC.GetGCMemoryInfo();
        bool hasLimit = heap.TotalAvailableMemoryBytes < heap.HighMemoryLoadThresholdBytes;
        if (!hasLimit || heap.TotalAvailableMemoryBytes <= plan.HeapBytes) return;
        AppContext.SetData("GCHeapHardLimit", (ulong)plan.HeapBytes);
        GC.RefreshMemoryLimit();
    }
}
