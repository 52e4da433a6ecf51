using System.Collections.Frozen;
using System.Runtime.CompilerServices;
using Pinyon.Groups;
using Pinyon.Operations;

namespace Pinyon.FrontEnds;

/// <summary>Finds the <see cref="CacheGroup"/> of a name, and creates those of undeclared groups on demand.</summary>
internal sealed class CacheGroupTable(
    LocalGroup[] declaredGroups, GroupRegistry localGroups, Func<LocalGroup, CacheGroup> create)
{
    private readonly FrozenDictionary<string, CacheGroup> _groups =
        declaredGroups.ToFrozenDictionary(group => group.Name, create, StringComparer.Ordinal);

    private readonly ConditionalWeakTable<LocalGroup, CacheGroup> _undeclaredGroups = new();

    /// <summary>The names of the groups in this node's own options.</summary>
    public IEnumerable<string> DeclaredNames => _groups.Keys;

    /// <summary>The statistics of every group that this node stores.</summary>
    public IEnumerable<GroupStatistics> Statistics => localGroups.All.Select(group => group.Statistics);

    /// <summary>The names of the groups to list for clients: the declared groups, and the databases in use.</summary>
    public IEnumerable<string> Names =>
        _groups.Keys.Union(DatabaseNames.All.Skip(1).Where(localGroups.IsKnown), StringComparer.Ordinal);

    /// <summary>Returns a declared group or a database, or null. Creates a database that is not in use yet.</summary>
    public CacheGroup? Open(string name)
    {
        if (_groups.TryGetValue(name, out CacheGroup? declared)) return declared;
        using var scope = CallerContext.Leave();
        return localGroups.OpenDatabase(name) is { } database
            ? _undeclaredGroups.GetOrAdd(database, create)
            : null;
    }

    /// <summary>Returns a declared group or a database that some member uses, or null.</summary>
    public CacheGroup? Find(string name) =>
        _groups.ContainsKey(name) || localGroups.IsKnown(name) ? Open(name) : null;

    /// <summary>Returns a group that only other members or clients declare, or null.</summary>
    public CacheGroup? OpenUndeclared(string name) => localGroups.FindOrCreate(name) is { } group
        ? _undeclaredGroups.GetOrAdd(group, create)
        : null;

    /// <inheritdoc cref="GroupRegistry.IsForClients"/>
    public bool IsForClients(string name) => localGroups.IsForClients(name);

    /// <summary>Returns whether this node's own options name a group.</summary>
    public bool IsDeclared(string group) => _groups.ContainsKey(group);
}
