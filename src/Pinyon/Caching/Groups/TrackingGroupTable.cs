using Pinyon.Messages;
using Pinyon.Operations;

namespace Pinyon.Groups;

/// <summary>
/// Lists the groups of the whole cluster that have <see cref="DependencyTracking"/>, so that a commit reaches the
/// caches of other applications too. <see cref="Update"/> is not thread-safe.
/// </summary>
/// <remarks>
/// Clients do not see each other, so a member that stores a tracking group announces its tracking too. It stops when
/// nobody declares the group and the group is empty. Otherwise the removals of commits would keep it alive.
/// </remarks>
/// <param name="declared">The groups of this node's configuration.</param>
internal sealed class TrackingGroupTable(IEnumerable<LocalGroup> declared)
{
    private readonly Dictionary<string, DependencyTracking> _own =
        declared.ToDictionary(group => group.Name, group => group.Options.Tracking, StringComparer.Ordinal);

    private volatile Dictionary<string, DependencyTracking> _groups = [];

    /// <summary>A snapshot of the groups that this node or another announces with tracking, by their names.</summary>
    public IReadOnlyDictionary<string, DependencyTracking> Groups => _groups;

    /// <summary>Recomputes <see cref="Groups"/>, and the tracking that this node announces for each group.</summary>
    /// <returns>True if this node's announcement must change.</returns>
    public bool Update(IEnumerable<LocalGroup> stored, IEnumerable<GroupAnnouncement> others)
    {
        Dictionary<string, DependencyTracking> groups = [];
        Dictionary<string, DependencyTracking> declarations = new(_own);
        foreach ((string name, GroupDefinition definition) in others.SelectMany(other => other.Groups))
        {
            var tracking = (DependencyTracking)definition.GetValue(GroupSettings.Tracking);
            Add(groups, name, tracking);
            if (definition.IsDeclared) Add(declarations, name, tracking);
        }

        bool hasChanged = false;
        foreach (LocalGroup group in stored)
        {
            DependencyTracking tracking = declarations.GetValueOrDefault(group.Name);
            DependencyTracking earlier = group.Options.Tracking | groups.GetValueOrDefault(group.Name);
            if (!tracking.HasFlag(earlier) && group.Statistics.Entries > 0) tracking |= earlier;
            hasChanged |= tracking != group.Options.Tracking;
            group.Options.Tracking = tracking;
            Add(groups, group.Name, tracking);
        }

        _groups = groups;
        return hasChanged;
    }

    private static void Add(Dictionary<string, DependencyTracking> groups, string name, DependencyTracking tracking)
    {
        if (tracking is not DependencyTracking.None) groups[name] = groups.GetValueOrDefault(name) | tracking;
    }
}
