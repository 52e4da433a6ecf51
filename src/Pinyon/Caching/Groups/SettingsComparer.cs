using Pinyon.Messages;
using Pinyon.Views;

namespace Pinyon.Groups;

/// <summary>Describes, for logs and health reports, how this node's group options differ from other members'.</summary>
internal static class SettingsComparer
{
    /// <summary>
    /// Compares a group that this node declares with the declarations of the reachable members, and describes the
    /// differences from the first member that has any. Returns null if there are none.
    /// </summary>
    public static string? CompareDeclared(
        GroupOptions options, GroupDirectory directory, ClusterView view, bool isClient)
    {
        AnnouncedGroup[] declarations = [.. directory.GetDefinitions(options.Name).Where(other =>
            other.Definition.IsDeclared && view.FindLink(other.Sender.Member) is { State: not LinkState.Down })];

        // A client's options take effect only if no member declares the group.
        IEnumerable<GroupSetting> settings =
            GroupSettings.Compared.Where(setting => !isClient || IsConfigured(setting, options));
        foreach (AnnouncedGroup other in declarations)
        {
            if (Describe(options, other.Definition, settings) is not { } differences) continue;
            return $"The group '{options.Name}' has different settings on {other.Sender.Member}: {differences}. "
                + "This is expected during a rolling deployment. Otherwise give all members the same settings.";
        }

        return null;
    }

    /// <summary>
    /// Compares a group that this node stores for other members with its latest declaration, and describes the changes
    /// that cannot be applied to existing storage. Returns null if there are none.
    /// </summary>
    public static string? CompareUndeclared(GroupOptions options, GroupDirectory directory, GroupOptions? defaults)
    {
        if (directory.FindDeclaration(options.Name, options.SlotSource) is not { } latest) return null;
        IEnumerable<GroupSetting> settings = GroupSettings.Compared.Where(setting => setting.IsFixed);
        GroupDefinition wanted = latest.Definition.WithDefaults(defaults);
        if (Describe(options, wanted, settings) is not { } differences) return null;
        return $"The group '{options.Name}' has different settings on {latest.Sender.Member}: {differences}. "
            + "This node stores the group without declaring it. Restart this node to apply the new settings.";
    }

    // Returns whether a client has asked for a setting. Its loader is never a difference, because the client
    // runs that loader itself if the key's owner has none. Nor is the limit that suits that loader.
    private static bool IsConfigured(GroupSetting setting, GroupOptions options) =>
        setting != GroupSettings.Loader
        && setting.Get(options) != GroupSettings.GetDefault(setting)
        && (setting.Name, options.HasLowDefaultLimit) is not (nameof(GroupOptions.MaxConcurrentLoads), true);

    // Members agree on a default replica count by themselves, as soon as they have each other's announcements.
    private static bool AreBothDefaults(GroupOptions options, GroupDefinition other) =>
        options.ReplicaChoice is not ReplicaChoice.Explicit && other.GetReplicaChoice() is ReplicaChoice.OneByDefault;

    private static string? Describe(GroupOptions options, GroupDefinition other, IEnumerable<GroupSetting> settings)
    {
        string[] differences =
        [
            .. from setting in settings
            where setting.Name is not nameof(GroupOptions.AuditRatio) // Each node may audit as much as it likes.
            where setting.Name is not nameof(GroupOptions.NearCacheRepeatedReads) // Each reader decides for itself.
            where other.Contains(setting) // A member of the previous release lacks the newer settings.
            where setting != GroupSettings.ReplicaCount || !AreBothDefaults(options, other)
            where setting.Get(options) != other.GetValue(setting)
            let here = setting.Format(setting.Get(options))
            let there = setting.Format(other.GetValue(setting))
            select $"{setting.Name} is {here} here and {there} there",
        ];
        return differences.Length == 0 ? null : string.Join("; ", differences);
    }
}
