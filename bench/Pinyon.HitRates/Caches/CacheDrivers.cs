namespace Pinyon.HitRates.Caches;

/// <summary>Maps each <see cref="CacheDriver"/> to its name on the command line and in the CSV output.</summary>
internal static class CacheDrivers
{
    /// <summary>
    /// The smallest cache size in entries for a byte budget. Below it, the shards' fixed overhead dominates the budget.
    /// </summary>
    public const int MinEntriesForByteBudget = 5000;

    private static readonly string[] AllNames = ["policy", "store", "store-bytes"];

    public static IReadOnlyList<string> Names => AllNames;

    public static string NameOf(CacheDriver driver) => AllNames[(int)driver];

    /// <summary>Returns the driver with this name. The command line has already validated the name.</summary>
    public static CacheDriver Parse(string name) => (CacheDriver)Array.IndexOf(AllNames, name);
}
