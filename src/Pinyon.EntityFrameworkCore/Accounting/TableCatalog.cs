using System.Collections.Concurrent;

namespace Pinyon.EntityFrameworkCore.Accounting;

/// <summary>Says which counters stand behind each name of a database, and what a write can change. Immutable.</summary>
/// <remarks>Like a tag, a name is in lower case, and stands for the relations of all schemas.</remarks>
internal sealed class TableCatalog
{
    private readonly Dictionary<uint, Relation> _relations;
    private readonly ILookup<string, Relation> _byName;
    private readonly Dictionary<uint, uint> _parents = [];

    // Every save asks these questions about each of its tables.
    private readonly ConcurrentDictionary<string, uint[]> _storage = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<(string Name, bool Cascades), uint[]?> _derivedTables = new();
    private readonly ConcurrentDictionary<string, List<CatalogColumn>?> _columns = new(StringComparer.Ordinal);

    public TableCatalog(IReadOnlyCollection<Relation> relations)
    {
        _relations = relations.ToDictionary(relation => relation.Id);
        _byName = relations.ToLookup(relation => Normalize(relation.Name), StringComparer.Ordinal);
        foreach (Relation parent in relations)
        {
            foreach (uint child in parent.Children) _parents[child] = parent.Id;
        }

        HasDeferrableTrigger = relations.Any(relation => relation.HasDeferrableTrigger);
        Sets = [.. _byName.SelectMany(CreateSets)];
    }

    /// <summary>The sets of tables that can be accounted for.</summary>
    public TableSet[] Sets { get; }

    /// <summary>Whether any table has a trigger that can run after a transaction's last statement.</summary>
    public bool HasDeferrableTrigger { get; }

    public static string Normalize(string name) => name.ToLowerInvariant();

    public static ulong HashName(string name) => StableHash.OfName(Normalize(name));

    /// <summary>Returns the name of a table's topmost parent, or of the table itself. Null if it is unknown.</summary>
    public string? FindRootName(uint table)
    {
        while (_parents.TryGetValue(table, out uint parent)) table = parent;
        return _relations.GetValueOrDefault(table)?.Name;
    }

    /// <summary>Returns the tables and partitions that store the rows of a name.</summary>
    public uint[] GetStorage(string name) =>
        _storage.GetOrAdd(name, static (key, self) => SelectCounted(self.FindWritten(key)), this);

    /// <summary>Returns the tables that the database itself can change in a write, or null for any table.</summary>
    /// <param name="name">The name of the written table.</param>
    /// <param name="cascades">Whether the write deletes rows or changes their keys.</param>
    public uint[]? FindDerivedTables(string name, bool cascades) => _derivedTables.GetOrAdd(
        (name, cascades), static (key, self) => self.SearchDerivedTables(key.Name, key.Cascades), this);

    /// <summary>
    /// Returns the columns that all relations of a name have. Returns null if they differ, or if a read can wait for a
    /// lock that a write has not taken, such as that of a partition or of a table that a policy reads.
    /// </summary>
    public List<CatalogColumn>? FindColumns(string name) =>
        _columns.GetOrAdd(name, static (key, self) => self.SearchColumns(key), this);

    private static uint[] SelectCounted(IEnumerable<Relation> relations) =>
        [.. relations.Where(each => each.Kind is RelationKind.Counted).Select(each => each.Id)];

    private List<Relation> FindWritten(string name) => Reach(_byName[Normalize(name)], each => each.Children);

    private uint[]? SearchDerivedTables(string name, bool cascades)
    {
        List<Relation> written = FindWritten(name);
        IEnumerable<Relation> referencing = Find(written.SelectMany(each => cascades ? each.Cascades : []));
        List<Relation> derived = Reach(referencing, each => each.Children.Concat(each.Cascades));
        return written.Concat(derived).Any(each => each.HasTrigger) ? null : SelectCounted(derived);
    }

    private List<CatalogColumn>? SearchColumns(string name)
    {
        IEnumerable<Relation> named = _byName[Normalize(name)];
        List<CatalogColumn>? columns = named.FirstOrDefault()?.Columns;
        bool arePlain = named.All(each => each is { Kind: RelationKind.Counted, Children: [], Reads: [] });
        return arePlain && named.All(each => each.Columns.SequenceEqual(columns!)) ? columns : null;
    }

    private IEnumerable<TableSet> CreateSets(IGrouping<string, Relation> named)
    {
        List<Relation> sources = Reach(named, each => each.Children.Concat(each.Reads));
        bool isCounted = sources.TrueForAll(
            each => each.Kind is not RelationKind.Uncounted && each.Reads.TrueForAll(_relations.ContainsKey));
        if (!isCounted) yield break;

        uint[] tables = SelectCounted(sources);
        bool hasView = named.Any(each => each.Kind is RelationKind.View);
        bool isPlain = !hasView && sources.TrueForAll(each => each.Reads.Count == 0)
            && !named.Any(each => _parents.ContainsKey(each.Id));
        yield return new TableSet(named.Key, named.First().Name, tables)
        {
            IsPlainTable = isPlain,
            CanBeFollowed = isPlain && sources.Count(each => !each.IsPartition) == 1,
        };
    }

    private IEnumerable<Relation> Find(IEnumerable<uint> ids) =>
        ids.Select(_relations.GetValueOrDefault).OfType<Relation>();

    private List<Relation> Reach(IEnumerable<Relation> start, Func<Relation, IEnumerable<uint>> getEdges)
    {
        HashSet<uint> seen = [];
        List<Relation> reached = [.. start.Where(each => seen.Add(each.Id))];
        for (int i = 0; i < reached.Count; i++) reached.AddRange(Find(getEdges(reached[i]).Where(seen.Add)));
        return reached;
    }
}

/// <summary>The tables whose counters are added up for the queries of one name.</summary>
/// <param name="Key">Identifies the set within its database.</param>
/// <param name="Name">The name in the queries' tags. Only a removal under that name explains a row.</param>
/// <param name="Tables">The object IDs of the tables.</param>
internal sealed record TableSet(string Key, string Name, uint[] Tables)
{
    /// <summary>Whether the name is no view or partition, and no policy of it reads another table.</summary>
    public bool IsPlainTable { get; init; }

    /// <summary>Whether a listener that follows the name sees all changes of the set.</summary>
    public bool CanBeFollowed { get; init; }
}

/// <summary>A table or view in PostgreSQL's catalog. Its lists hold the object IDs of other relations.</summary>
internal sealed record Relation(uint Id, string Name, RelationKind Kind)
{
    public bool IsPartition { get; init; }

    /// <summary>Whether a write runs a trigger or a rule.</summary>
    public bool HasTrigger { get; init; }

    public bool HasDeferrableTrigger { get; init; }

    /// <summary>The columns of a table in their order, including the dropped ones.</summary>
    public List<CatalogColumn> Columns { get; } = [];

    /// <summary>The partitions, and the tables that inherit from this one.</summary>
    public List<uint> Children { get; } = [];

    /// <summary>
    /// What the view or the table's policies read. Zero stands for a function, which can read anything.
    /// </summary>
    public List<uint> Reads { get; } = [];

    /// <summary>The tables whose foreign keys cascade from this one.</summary>
    public List<uint> Cascades { get; } = [];
}

/// <summary>A column of a <see cref="Relation"/>.</summary>
/// <param name="Name">The name.</param>
/// <param name="Number">The position, from 1.</param>
/// <param name="CanBeTag">Whether the column holds integers or GUIDs.</param>
/// <param name="AvoidsScan">Whether the column leads the primary key of a table without row-level security.</param>
/// <param name="IsIrregular">
/// Whether reading the column evaluates an expression, or it can become an integer without a rewrite of its table.
/// </param>
internal sealed record CatalogColumn(string Name, int Number, bool CanBeTag, bool AvoidsScan, bool IsIrregular);

internal enum RelationKind
{
    /// <summary>A table or materialized view that has counters.</summary>
    Counted,

    /// <summary>A table whose rows are all in its partitions.</summary>
    Partitioned,

    View,

    /// <summary>
    /// A foreign table, or one of another storage engine, whose rows can change without being counted.
    /// </summary>
    Uncounted,
}
