using Microsoft.EntityFrameworkCore.Migrations;
using Pinyon.EntityFrameworkCore.Accounting;

namespace Pinyon.EntityFrameworkCore.Counters;

/// <summary>The <see cref="TableSet"/>s of which listeners invalidate all changes. Immutable.</summary>
/// <param name="Keys">The keys of the sets.</param>
/// <param name="Until">The time until which that allows hits, on the clock by which entries expire.</param>
internal sealed record FollowedSets(HashSet<string> Keys, long Until)
{
    public static FollowedSets None { get; } = new([], Until: 0);

    /// <summary>Returns the sets of a catalog that consist of a listener's tables.</summary>
    public static FollowedSets Find(TableCatalog catalog, ListenedTables? listened)
    {
        if (listened is null) return None;

        TableSet[] named = Array.FindAll(catalog.Sets, set => set.CanBeFollowed && listened.Tables.Contains(set.Key));

        // The history of migrations changes only together with the catalog, or with tables that are followed.
        IEnumerable<uint> history = catalog.GetStorage(HistoryRepository.DefaultTableName);
        HashSet<uint> tables = [.. named.SelectMany(set => set.Tables), .. history];
        IEnumerable<TableSet> unnamed = catalog.Sets.Where(set => set.Name is null && tables.IsSupersetOf(set.Tables));
        return new FollowedSets([.. named.Concat(unnamed).Select(set => set.Key)], listened.Until);
    }
}
