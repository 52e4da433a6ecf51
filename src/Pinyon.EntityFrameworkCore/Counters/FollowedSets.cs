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

        IEnumerable<TableSet> sets = catalog.Sets.Where(set => set.CanBeFollowed && listened.Tables.Contains(set.Key));
        return new FollowedSets([.. sets.Select(set => set.Key)], listened.Until);
    }
}
