using System.Collections.Frozen;
using System.Runtime.CompilerServices;
using Pinyon.Groups;
using Pinyon.Operations;

namespace Pinyon.FrontEnds;

/// <summary>Finds the <see cref="CacheGroup"/> of a name, and creates those of undeclared groups on demand.</summary>
/// <remarks>Names include the node's group prefix, except where a short name is mentioned.</remarks>
internal sealed class CacheGroupTable(
    LocalGroup[] declaredGroups, GroupRegistry localGroups, Func<LocalGroup, CacheGroup> create)
{
    private readonly FrozenDictionary<string, CacheGroup> _groups =
        declaredGroups.ToFrozenDictionary(group => group.Options.ShortName, create, StringComparer.Ordinal);

    private readonly ConditionalWeakTable<LocalGroup, CacheGroup> _laterGroups = new();

    /// <summary>The short names of the groups in this node's own options.</summary>
    public IEnumerable<string> DeclaredNames => _groups.Keys;

    /// <summary>The statistics of every group that this node stores.</summary>
    public IEnumerable<GroupStatistics> Statistics => localGroups.All.Select(group => group.Statistics);

    /// <summary>The names of the groups to list for clients: the declared groups, and the databases in use.</summary>
    public IEnumerable<string> Names => declaredGroups.Select(group => group.Name)
        .Union(localGroups.DeclaredNames, StringComparer.Ordinal)
        .Union(DatabaseNames.All.Skip(1).Where(localGroups.IsKnown), StringComparer.Ordinal);

    /// <summary>Returns a declared group by its short name, or a database, or null. Creates a new database.</summary>
    public CacheGroup? Open(string name)
    {
        if (_groups.TryGetValue(name, out CacheGroup? declared)) return declared;
        using var scope = CallerContext.Leave();
        return (FindAdded(name) ?? localGroups.OpenDatabase(name)) is { } group
            ? _laterGroups.GetOrAdd(group, create)
            : null;
    }

    /// <summary>Returns a declared group or a database that some member uses, or null.</summary>
    public CacheGroup? Find(string name)
    {
        if (localGroups.FindDeclared(name) is { } declared) return Open(declared.Options.ShortName);
        return DatabaseNames.IsNumbered(name) && localGroups.IsKnown(name) ? Open(name) : null;
    }

    /// <summary>Returns a group that only other members or clients declare, or null.</summary>
    public CacheGroup? OpenUndeclared(string name) => localGroups.FindOrCreate(name) is { } group
        ? _laterGroups.GetOrAdd(group, create)
        : null;

    /// <summary>Returns the <see cref="SliceGroup"/> of a group, or null if the group cannot have one.</summary>
    public CacheGroup? OpenSlices(string name) => OpenUndeclared(SliceGroup.GetName(name));

    /// <summary>Returns the groups of all applications of the cluster that track dependencies.</summary>
    public Dictionary<CacheGroup, DependencyTracking> OpenTracking()
    {
        Dictionary<CacheGroup, DependencyTracking> groups = [];
        foreach ((string name, DependencyTracking tracking) in localGroups.TrackingGroups)
        {
            if ((Find(name) ?? OpenUndeclared(name)) is { } group) groups[group] = tracking;
        }

        return groups;
    }

    /// <inheritdoc cref="GroupRegistry.IsForClients"/>
    public bool IsForClients(string name) => localGroups.IsForClients(name);

    /// <summary>Returns whether this node's own options name a group.</summary>
    public bool IsDeclared(string group) => localGroups.IsDeclared(group);

    /// <inheritdoc cref="GroupRegistry.Declare"/>
    public string[] Declare(GroupOptions options) => localGroups.Declare(options);

    // Returns a group that Declare has added. Such a group has no prefix.
    private LocalGroup? FindAdded(string name) =>
        localGroups.FindDeclared(name) is { } group && group.Options.ShortName == name ? group : null;
}
