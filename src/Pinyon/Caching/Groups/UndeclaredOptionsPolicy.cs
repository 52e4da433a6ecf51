using Pinyon.Messages;

namespace Pinyon.Groups;

/// <summary>Chooses the options with which this node stores a group that its configuration does not have.</summary>
/// <param name="directory">The other nodes' announcements.</param>
/// <param name="replicas">Resolves the default replica counts.</param>
/// <param name="ownDefaultGroup">The options of the group <c>default</c>, if this node declares it.</param>
internal readonly struct UndeclaredOptionsPolicy(
    GroupDirectory directory, DefaultReplicaPolicy replicas, GroupOptions? ownDefaultGroup)
{
    /// <summary>Returns the options for the storage of a new group, or null if the group is unknown.</summary>
    public GroupOptions? Choose(string name)
    {
        GroupDefinition? definition = directory.ChooseDefinition(name);
        GroupOptions? announced = definition is null ? null : replicas.ToOptions(name, definition);
        return FindLatest(name, announced) ?? announced;
    }

    /// <summary>
    /// Returns the options that a group should have: those of its latest declaration, or for a database without a
    /// declaration, those that it inherits. Returns null if there are neither. A group that is in use retains the slots
    /// that its current options give its keys.
    /// </summary>
    public GroupOptions? FindLatest(string name, GroupOptions? current)
    {
        if (current is not null && directory.FindDeclaration(name, current.SlotSource) is { } latest)
        {
            return replicas.ToOptions(name, latest.Definition);
        }

        if (!DatabaseNames.IsNumbered(name) || FindDefaultDefinition() is not { } definition) return null;
        GroupOptions defaults = replicas.ToOptions(PinyonNodeOptions.DefaultGroup, definition);
        GroupOptions inherited = CreateDatabaseOptions(name, defaults);
        inherited.ReplicaCount = replicas.GetDatabaseCount(definition, defaults);
        inherited.UseHashTags = current?.UseHashTags ?? true;
        inherited.Placement = (current ?? defaults).Placement;
        return inherited;
    }

    private GroupDefinition? FindDefaultDefinition() => ownDefaultGroup is not null
        ? GroupSettings.ToDefinition(ownDefaultGroup, isDeclared: true)
        : directory.ChooseDefinition(PinyonNodeOptions.DefaultGroup);

    /// <summary>Returns the options of a database that no member configures.</summary>
    /// <param name="name">The name of the database's group.</param>
    /// <param name="defaults">The options of the group <c>default</c>, whose storage options are inherited.</param>
    private static GroupOptions CreateDatabaseOptions(string name, GroupOptions defaults) => new()
    {
        Name = name,
        WaitForReplicas = defaults.WaitForReplicas,
        CapacityShare = defaults.CapacityShare,
        EnableNearCache = defaults.EnableNearCache,
        ExplicitMinReads = defaults.ExplicitMinReads,
        NearCacheRepeatedReads = defaults.NearCacheRepeatedReads,
        Eviction = defaults.Eviction,
        EvictionScope = defaults.EvictionScope,
        MidpointOldPercent = defaults.MidpointOldPercent,
        MidpointOldTime = defaults.MidpointOldTime,
    };
}
