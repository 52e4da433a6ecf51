using Pinyon.Messages;

namespace Pinyon.Groups;

/// <summary>Makes all members give the same replica count to a group for which nobody has set one.</summary>
/// <param name="directory">The other nodes' announcements.</param>
/// <param name="serverDefaults">A server's flags for the groups of clients. Null in an application.</param>
internal readonly struct DefaultReplicaPolicy(GroupDirectory directory, GroupOptions? serverDefaults)
{
    // Each declaration has a default of its own (GroupOptions.ReplicaChoice). Declarations disagree if only some have
    // the loader, or if some run a version that has no replica by default. The group then has none, so its count rises
    // once, when the last such declaration has gone, and no member reports a difference in the meantime.

    /// <summary>Returns whether another member's declaration keeps a group from having its default replica.</summary>
    public bool IsWithheld(string group) => HasDeclarationWithoutReplica(group, isClient: false);

    /// <summary>Returns the options with which this node stores a group for the node that has declared it.</summary>
    public GroupOptions ToOptions(string group, GroupDefinition announced)
    {
        GroupOptions options = GroupSettings.ToOptions(group, announced.WithDefaults(serverDefaults));

        // A member announces its resulting count. A client leaves the default to the servers, whose flags may set a
        // count, or make entries unevictable.
        bool isFromClient = announced.Unset.HasFlag(InheritableOptions.ReplicaCount);
        if (!isFromClient || announced.GetReplicaChoice() is not ReplicaChoice.OneByDefault) return options;
        if (serverDefaults?.ReplicaChoice is ReplicaChoice.Explicit) return options;

        bool hasReplica = GroupOptions.AllowsDefaultReplica(options.EvictionScope)
            && !HasDeclarationWithoutReplica(group, isClient: true);
        options.ReplicaCount = hasReplica ? 1 : 0;
        options.Unset = announced.Unset;
        return options;
    }

    /// <summary>Returns the replica count of the Redis databases that no member declares.</summary>
    /// <param name="defaultGroup">The definition of the group <c>default</c>.</param>
    /// <param name="inherited">The options of that group on this node.</param>
    public int GetDatabaseCount(GroupDefinition defaultGroup, GroupOptions inherited)
    {
        // The databases inherit the count, unless it is 0 only because of a loader, which they do not inherit.
        int count = inherited.ReplicaCount;
        if (count > 0 || defaultGroup.GetReplicaChoice() is ReplicaChoice.Explicit) return count;

        bool hasLoader = directory.GetDefinitions(PinyonNodeOptions.DefaultGroup)
            .Where(other => !other.Sender.IsClient)
            .Select(other => other.Definition)
            .Append(defaultGroup)
            .Any(definition => definition.GetValue(GroupSettings.Loader) != 0);
        return hasLoader && GroupOptions.AllowsDefaultReplica(inherited.EvictionScope) ? 1 : 0;
    }

    private bool HasDeclarationWithoutReplica(string group, bool isClient) => directory.GetDefinitions(group)
        .Where(other => other.Definition.IsDeclared && other.Sender.IsClient == isClient)
        .Any(other => other.Definition.GetReplicaChoice() is ReplicaChoice.NoneByDefault
            && other.Definition.GetValue(GroupSettings.ReplicaCount) == 0);
}
