using System.Runtime.InteropServices;

namespace Pinyon.Store.Budget;

/// <summary>The amount of memory that the process can still use, and the source of that limit.</summary>
/// <param name="Bytes">The available memory, in bytes.</param>
/// <param name="Source">
/// A description of the limit's source for error messages, such as "the machine" or a control group.
/// </param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct AvailableMemory(long Bytes, string Source)
{
    /// <summary>
    /// How long a measurement of the available memory is cached. Without the cache, a starting node would repeat the
    /// 0.5 ms measurement for each of its cache groups.
    /// </summary>
    private static readonly TimeSpan CacheDuration = TimeSpan.FromMilliseconds(50);

    private static Tuple<AvailableMemory, long>? _cached;

    /// <summary>The memory that this process can still use. The measurement is cached briefly.</summary>
    public static AvailableMemory Current
    {
        get
        {
            Tuple<AvailableMemory, long>? cached = Volatile.Read(ref _cached);
            if (cached is null || TimeProvider.System.GetElapsedTime(cached.Item2) > CacheDuration)
            {
                cached = Tuple.Create(Measure(), TimeProvider.System.GetTimestamp());
                Volatile.Write(ref _cached, cached);
            }

            return cached.Item1;
        }
    }

    private static AvailableMemory Measure() => OperatingSystem.IsLinux()
        ? new LinuxMemoryLimitReader("/").ReadAvailableMemory()
        : new(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes, "the machine");

    /// <summary>Throws if the available memory is less than <paramref name="budget"/> bytes.</summary>
    /// <exception cref="MemoryNotAvailableException">The budget exceeds the available memory.</exception>
    public void ThrowIfLessThan(long budget)
    {
        if (budget <= Bytes) return;
        throw new MemoryNotAvailableException(
            $"{nameof(StoreOptions.BudgetBytes)} is {budget >> 20} MB, "
            + $"but {Source} has only {Bytes >> 20} MB available.");
    }
}
