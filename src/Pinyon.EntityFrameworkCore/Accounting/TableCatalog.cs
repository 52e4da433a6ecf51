using System.Collections.Concurrent;

namespace Pinyon.EntityFrameworkCore.Accounting;

/// <summary>Says which counters stand behind each name of a database, and what a write can change. Immutable.</summary>
/// <remarks>Like a tag, a name is in lower case, and stands for the relations of all schemas.</remarks>
internal sealed class TableCatalog
{
    private readonly Dictionary<uint, Relation> _relations;
    private readonly ILookup<string, Relation> _byName;
    private readonly Dictionary<uint, uint> _parents = [];

    /// <summary>The relations whose counters can lack changes, so that they confirm no entry.</summary>
    private readonly HashSet<uint> _unreliable;

    // Every save asks these questions about each of its tables.
    private readonly ConcurrentDictionary<string, uint[]> _storage = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<(string Name, bool Cascades), uint[]?> _derivedTables = new();

    public TableCatalog(IReadOnlyCollection<Relation> relations)
    {
        _relations = relations.ToDictionary(relation => relation.Id);
        _byName = relations.ToLookup(relation => Normalize(relation.Name), StringComparer.Ordinal);
        foreach (Relation parent in relations)
        {
            foreach (uint child in parent.Children) _parents[child] = parent.Id;
        }

        _unreliable = [.. FindUnreliable(relations).Select(relation => relation.Id)];
        CountedTables = SelectCounted(relations);
        Sets = [.. _byName.SelectMany(CreateSets)];
    }

    /// <summary>The sets of tables that can be accounted for.</summary>
    public TableSet[] Sets { get; }

    /// <summary>The object IDs of all tables and partitions that have counters.</summary>
    public uint[] CountedTables { get; }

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

    /// <summary>Returns the integer and GUID columns of the tables of a name, or null if they are unknown.</summary>
    public IEnumerable<string>? FindTagColumns(string name)
    {
        Relation[] named = [.. _byName[Normalize(name)]];
        bool areTables = named.All(
            each => each is { Kind: RelationKind.Counted or RelationKind.Partitioned, IsPartition: false });
        return areTables && named.Length > 0 ? named.SelectMany(each => each.TagColumns) : null;
    }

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

    // The worker of a subscription can keep its counts to itself for any time, including those of its triggers.
    // Extensions that build on inheritance, such as TimescaleDB, also keep rows in tables that do not inherit.
    private IEnumerable<Relation> FindUnreliable(IReadOnlyCollection<Relation> relations)
    {
        List<Relation> subscribed = Reach(relations.Where(each => each.IsSubscribed), each => each.Children);
        if (subscribed.Exists(each => each.HasReplicaTrigger)) return relations;

        IEnumerable<Relation> inherited = relations.Where(
            each => each is { Kind: not RelationKind.Partitioned, Children.Count: > 0 });
        IEnumerable<Relation> uncounted = relations.Where(each => each.Kind is RelationKind.Uncounted);
        return [.. subscribed, .. Reach(inherited, each => each.Children), .. uncounted];
    }

    private IEnumerable<TableSet> CreateSets(IGrouping<string, Relation> named)
    {
        List<Relation> sources = Reach(named, each => each.Children.Concat(each.Reads));
        bool isCounted = sources.TrueForAll(
            each => !_unreliable.Contains(each.Id) && each.Reads.TrueForAll(_relations.ContainsKey));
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

    /// <summary>Whether the table has a trigger that runs for the rows of a subscription.</summary>
    public bool HasReplicaTrigger { get; init; }

    /// <summary>Whether a subscription to another database writes the table.</summary>
    public bool IsSubscribed { get; init; }

    /// <summary>The names of the integer and GUID columns of a table that is no partition.</summary>
    public List<string> TagColumns { get; } = [];

    /// <summary>The partitions, and the tables that inherit from this one.</summary>
    public List<uint> Children { get; } = [];

    /// <summary>
    /// What the view or the table's policies read. Zero stands for a function, which can read anything.
    /// </summary>
    public List<uint> Reads { get; } = [];

    /// <summary>The tables whose foreign keys cascade from this one.</summary>
    public List<uint> Cascades { get; } = [];
}

internal enum RelationKind
{
    /// <summary>An ordinary table, which has counters.</summary>
    Counted,

    /// <summary>A table whose rows are all in its partitions.</summary>
    Partitioned,

    View,

    /// <summary>
    /// Anything else, such as a foreign table or one of another storage engine, whose changes may not be counted.
    /// </summary>
    Uncounted,
}
