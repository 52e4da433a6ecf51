using Pinyon.Server.Configuration.Groups;
using Pinyon.Server.Configuration.Values;
using Pinyon.Store.Eviction;

namespace Pinyon.Server.Configuration.Table;

/// <summary>The rows of <see cref="Settings"/> that concern all groups of a node.</summary>
internal static class GroupSettings
{
    public const string Section = "Groups";

    public static readonly Setting<EvictionPolicyKind> Policy = new()
    {
        Flag = "--eviction",
        Shape = "NAME",
        Section = Section,
        Default = EvictionPolicies.Names[0],
        Meaning = $"The eviction policy of groups that name none: {string.Join(", ", EvictionPolicies.Names)}.",
        Reason = "It adapts itself to the workload.",
        Price = "lru is the easiest to predict, and a scan empties it; midpoint-lru is the list of MySQL's buffer "
            + "pool, and counts madeYoung and notMadeYoung in /statz.",
        Parser = GroupWords.Policy,
    };

    public static readonly Setting<int> OldShare = new()
    {
        Flag = "--midpoint-old-percent",
        Shape = "PERCENT",
        Section = Section,
        Default = "37",
        Lowest = "5",
        Highest = "95",
        Meaning = "For midpoint-lru: the old part of the list, where new entries begin.",
        Reason = "Three eighths, as innodb_old_blocks_pct.",
        Price = "Higher gives new entries longer to be read again, at the expense of those that were.",
        Parser = ValueParsers.Percent,
    };

    public static readonly Setting<TimeSpan> OldTime = new()
    {
        Flag = "--midpoint-old-time",
        Shape = "TIME",
        Section = Section,
        Default = "1s",
        Lowest = "0s",
        Highest = "24h",
        Meaning = "For midpoint-lru: how long after its arrival a hit makes an entry young.",
        Reason = "As innodb_old_blocks_time.",
        Price = "Higher resists scans that read twice, at the expense of entries that are hot only for a moment.",
        Parser = ValueParsers.Duration,
    };

    public static readonly Setting<bool> Check = new()
    {
        Flag = "--check",
        Shape = "on|off",
        Section = Section,
        Default = "off",
        Alone = "on",
        Meaning = "Checks the configuration, tries every loader and exits; the flag alone means on.",
        Reason = "A node starts even while its origins are down.",
        Price = "One load for each group. It opens no port and joins no cluster, so it can run beside a node. The exit "
            + "code is 0 if all is well, 1 if a loader failed, and 2 if the configuration is wrong.",
        Parser = ValueParsers.Switch,
    };

    public static IReadOnlyList<Setting> All { get; } = [Policy, OldShare, OldTime, Check];
}
