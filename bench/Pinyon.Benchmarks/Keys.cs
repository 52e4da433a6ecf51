namespace Pinyon.Benchmarks;

/// <summary>The keys and the value size that all workloads share. The driver states them on the page.</summary>
internal static class Keys
{
    /// <summary>The number of keys that a workload chooses from.</summary>
    public const int Count = 10_000;

    /// <summary>The size of a value in bytes, unless the workload's name gives another size.</summary>
    public const int ValueBytes = 100;

    /// <summary>Gets an endless sequence of distinct 20-byte keys.</summary>
    public static IEnumerable<string> All => Enumerable.Range(0, int.MaxValue).Select(number => $"user:{number:D15}");
}
