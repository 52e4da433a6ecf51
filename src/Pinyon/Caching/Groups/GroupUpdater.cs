using Pinyon.Operations;

namespace Pinyon.Groups;

/// <summary>Applies a changed configuration to a running group, as far as its storage allows.</summary>
internal static class GroupUpdater
{
    /// <summary>Returns the names of the settings in which a running group differs from its configuration.</summary>
    public static string[] FindDifferences(GroupOptions running, GroupOptions configured)
    {
        // The members agree on a default replica count by themselves.
        configured.IsDefaultReplicaWithheld = running.IsDefaultReplicaWithheld;
        if (running.HasLoader != configured.HasLoader) return ["origin"];
        return [.. GroupSettings.Compared.Where(each => each.Get(running) != each.Get(configured)).Select(Name)];

        static string Name(GroupSetting setting) => setting.Name;
    }

    /// <summary>
    /// Gives a group that this node has stored for other members the options of this node's own declaration, and its
    /// loader. The entries and the settings of their storage stay.
    /// </summary>
    public static void Adopt(LocalGroup group, GroupOptions configured)
    {
        GroupOptions options = group.Options;
        foreach (GroupSetting setting in GroupSettings.Configurable.Where(each => !each.IsFixed))
        {
            setting.Set(options, setting.Get(configured));
        }

        options.Loader = configured.Loader;
        options.SliceLoader = configured.SliceLoader;
        options.ReportsProgress = configured.ReportsProgress;
        options.OriginName = configured.OriginName;
        options.OriginVersion = configured.OriginVersion;
        options.CopyReplicaCountFrom(configured);
        group.Expiration.SetDefaults(options);
        if (options.HasLoader) group.StartLoader();
    }

    /// <summary>Applies the lifetimes of a declared group, for the entries that are written or loaded next.</summary>
    public static void SetLifetimes(LocalGroup group, GroupOptions configured)
    {
        GroupOptions options = group.Options;
        options.TimeToLive = configured.TimeToLive;
        options.TimeToIdle = configured.TimeToIdle;
        options.RefreshAfter = configured.RefreshAfter;
        options.NotFoundTimeToLive = configured.NotFoundTimeToLive;
        options.StaleIfError = configured.StaleIfError;
        group.Expiration.SetDefaults(options);
    }

    /// <summary>Replaces the loader of a declared group. If its origin is another one, the loaded values end.</summary>
    public static void SetOrigin(LocalGroup group, GroupOptions configured)
    {
        GroupOptions options = group.Options;
        options.Loader = configured.Loader;
        options.OriginName = configured.OriginName;
        if (options.OriginStamp == configured.OriginStamp) return;

        // A load gets its stamp when it ends, so the old loader's loads are detached before the stamp changes.
        group.Flights?.DetachWhere(static _ => true);
        options.OriginVersion = configured.OriginVersion;
        group.NearCache?.Invalidator.InvalidateAll();
    }
}
