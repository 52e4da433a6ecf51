using System.Collections.Immutable;
using Pinyon.Messages;
using Pinyon.Store.Eviction;
using static System.Globalization.CultureInfo;

namespace Pinyon.Groups;

/// <summary>The table of group options, for configuration, the server's help, and the exchange among members.</summary>
internal static class GroupSettings
{
    /// <summary>The text of an optional setting without a value.</summary>
    public const string NotSet = "not set";

    // The default replica depends on the kind of group, so it is not a default of this table.
    private static readonly GroupOptions Defaults =
        new() { Name = PinyonNodeOptions.DefaultGroup, IsReloadedByCallers = true };

    private static readonly SettingType<bool> Switch =
        new(isOn => isOn ? 1 : 0, number => number != 0, isOn => isOn ? "on" : "off");

    private static readonly SettingType<int> Integer =
        new(value => value, int.CreateSaturating, value => value.ToString(InvariantCulture));

    private static readonly SettingType<double> Number =
        new(BitConverter.DoubleToInt64Bits, BitConverter.Int64BitsToDouble, value => value.ToString(InvariantCulture));

    private static readonly SettingType<TimeSpan> Duration =
        new(value => value.Ticks, TimeSpan.FromTicks, Quantity.FormatDuration);

    private static readonly SettingType<EvictionPolicyKind> Policy =
        new(value => (long)value, number => (EvictionPolicyKind)number, EvictionPolicies.GetName);

    private static readonly SettingType<EvictionScope> Scope =
        new(value => (long)value, number => (EvictionScope)number, value => value.ToString().ToLowerInvariant());

    private static readonly SettingType<GroupPlacement> PlacementType = new(
        value => (long)value,
        number => (GroupPlacement)number,
        value => value is GroupPlacement.SingleOwner ? "single-owner" : "sharded");

    private static readonly SettingType<ulong> Stamp = new(
        value => (long)value,
        number => (ulong)number,
        value => value == 0 ? null : value.ToString("x16", InvariantCulture));

    private static readonly SettingType<bool?> OptionalSwitch = new(
        isOn => isOn switch { null => 0, true => 1, false => -1 },
        number => number == 0 ? null : number > 0,
        isOn => isOn switch { null => null, true => "on", false => "off" });

    // A valid optional value is never zero, so zero can stand for null.
    private static readonly SettingType<int?> OptionalInteger = new(
        value => value ?? 0,
        number => number == 0 ? null : int.CreateSaturating(number),
        value => value?.ToString(InvariantCulture));

    private static readonly SettingType<TimeSpan?> OptionalDuration = new(
        value => value?.Ticks ?? 0,
        number => number == 0 ? null : new TimeSpan(number),
        value => value is { } duration ? Quantity.FormatDuration(duration) : null);

    public static GroupSetting ReplicaCount { get; } = Integer.Bind(nameof(GroupOptions.ReplicaCount),
        group => group.ReplicaCount, (group, value) => group.ReplicaCount = value,
        "The number of members that store each entry in addition to its owner: 0 to 3. The default is 0 for a group "
        + "with an origin. In a cluster, a group with entries that may not be evicted has no default.");

    public static GroupSetting UseHashTags { get; } = Fixed(Switch.Bind(nameof(GroupOptions.UseHashTags),
        group => group.UseHashTags, (group, value) => group.UseHashTags = value,
        "Whether keys with the same text in their first braces, such as `{user:42}:cart`, have the same "
        + "owner. Every member must use the same value. The default is on for `db1` to `db15`."));

    public static GroupSetting Placement { get; } = Fixed(PlacementType.Bind(nameof(GroupOptions.Placement),
        group => group.Placement, (group, value) => group.Placement = value,
        "`sharded` divides the keys among all members, and `single-owner` keeps the whole group on one. Every member "
        + "must use the same value."));

    /// <summary>Whether the group has a loader. The loader itself is code, and stays on its member.</summary>
    public static GroupSetting Loader { get; } = Switch.Bind(nameof(GroupOptions.Loader),
        group => group.HasLoader, (group, value) => group.HasLoaderElsewhere = value, help: "");

    /// <summary>The hash of the origin's identity. Members never see the identity itself.</summary>
    public static GroupSetting Origin { get; } = Stamp.Bind(nameof(GroupOptions.OriginVersion),
        group => group.OriginStamp, (group, value) => group.OriginStamp = value, help: "");

    /// <summary>Is combined among the members by <see cref="TrackingGroupTable"/>, and so never compared.</summary>
    public static GroupSetting Tracking { get; } = Fixed(Integer.Bind(nameof(GroupOptions.Tracking),
        group => (int)group.Tracking, (group, value) => group.Tracking = (DependencyTracking)value, help: ""));

    /// <summary>Is read by <see cref="DefaultReplicaPolicy"/>. Only the resulting count is compared.</summary>
    public static GroupSetting Choice { get; } = Fixed(Integer.Bind(nameof(GroupOptions.ReplicaChoice),
        group => (int)group.ReplicaChoice, (_, _) => { }, help: ""));

    /// <summary>All settings. Their order is part of the wire format, so append new settings at the end.</summary>
    public static ImmutableArray<GroupSetting> All { get; } =
    [
        ReplicaCount,
        UseHashTags,
        Loader,
        Switch.Bind(nameof(GroupOptions.WaitForReplicas),
            group => group.WaitForReplicas, (group, value) => group.WaitForReplicas = value,
            "Whether a write waits for all reachable replicas. If off, an acknowledged write is lost when its "
            + "owner crashes immediately afterwards."),
        OptionalDuration.Bind(nameof(GroupOptions.TimeToLive),
            group => group.WrittenTimeToLive, (group, value) => group.TimeToLive = value,
            "How long an entry lives, unless its writer or its origin specifies a time."),
        OptionalDuration.Bind(nameof(GroupOptions.TimeToIdle),
            group => group.TimeToIdle, (group, value) => group.TimeToIdle = value,
            "How long an entry lives after its last access."),
        OptionalDuration.Bind(nameof(GroupOptions.RefreshAfter),
            group => group.RefreshAfter, (group, value) => group.RefreshAfter = value,
            "The age after which a read reloads the value in the background; less than `ttl`."),
        Duration.Bind(nameof(GroupOptions.NotFoundTimeToLive),
            group => group.NotFoundTimeToLive, (group, value) => group.NotFoundTimeToLive = value,
            "How long the origin's \"not found\" response is cached."),
        Duration.Bind(nameof(GroupOptions.StaleIfError),
            group => group.StaleIfError, (group, value) => group.StaleIfError = value,
            "How long an expired value is still served if reloading it fails."),
        Integer.Bind(nameof(GroupOptions.MaxConcurrentLoads),
            group => group.MaxConcurrentLoads, (group, value) => group.MaxConcurrentLoads = value,
            "The maximum number of concurrent loads, and thus of connections to the origin, per node: 1 to "
            + "10000."),
        Fixed(Duration.Bind(nameof(GroupOptions.LoadTimeout),
            group => group.LoadTimeout, (group, value) => group.LoadTimeout = value,
            "The timeout of one load. Callers wait this long for a load that has started, and if you set this "
            + "option, also for one that is queued.")),
        Fixed(Number.Bind(nameof(GroupOptions.JitterRatio),
            group => group.JitterRatio, (group, value) => group.JitterRatio = value,
            "The maximum fraction by which expiration times are randomly shortened: 0 to 0.1.")),
        Fixed(Number.Bind(nameof(GroupOptions.CapacityShare),
            group => group.CapacityShare, (group, value) => group.CapacityShare = value,
            "The group's guaranteed share of `--memory`, relative to the other groups. Unused memory is lent "
            + "to other groups.")),
        Fixed(Switch.Bind(nameof(GroupOptions.EnableNearCache),
            group => group.EnableNearCache, (group, value) => group.EnableNearCache = value,
            "Whether other nodes keep frequently read keys in their near caches.")),
        Fixed(Number.Bind(nameof(GroupOptions.NearCacheMinReadsPerSecond),
            group => group.NearCacheMinReadsPerSecond, (group, value) => group.NearCacheMinReadsPerSecond = value,
            "How many reads per second a key needs before other nodes may keep it in their near caches.")),
        Fixed(Policy.Bind(nameof(GroupOptions.Eviction),
            group => group.Eviction, (group, value) => group.Eviction = value,
            "The eviction policy.")),
        Fixed(Integer.Bind(nameof(GroupOptions.MaxEntries),
            group => group.MaxEntries, (group, value) => group.MaxEntries = value,
            "The maximum number of entries per node; 0 means that only memory limits the group.")),
        Fixed(Integer.Bind(nameof(GroupOptions.MidpointOldPercent),
            group => group.MidpointOldPercent, (group, value) => group.MidpointOldPercent = value,
            "For `midpoint-lru`: the size of the old segment, in percent: 5 to 95.")),
        Fixed(Duration.Bind(nameof(GroupOptions.MidpointOldTime),
            group => group.MidpointOldTime, (group, value) => group.MidpointOldTime = value,
            "For `midpoint-lru`: the age from which a hit promotes an entry.")),
        OptionalInteger.Bind(nameof(GroupOptions.RedisDatabase),
            group => group.RedisDatabase, (group, value) => group.RedisDatabase = value,
            "The database number with which Redis clients select the group: 1 to 15."),
        Fixed(Scope.Bind(nameof(GroupOptions.EvictionScope),
            group => group.EvictionScope, (group, value) => group.EvictionScope = value,
            "The entries that may be evicted.")),
        OptionalDuration.Bind(nameof(GroupOptions.StampedeTimeout),
            group => group.StampedeTimeout, (group, value) => group.StampedeTimeout = value,
            "How long a Redis client's `GET` of a missing key waits for the `SET` of the client that missed "
            + "the key first: 100ms to 60s."),
        Number.Bind(nameof(GroupOptions.AuditRatio),
            group => group.AuditRatio, (group, value) => group.AuditRatio = value,
            "The share of hits that are compared with the origin to find stale values: 0 to 1. Each node audits "
            + "at most two hits per second."),
        Placement,
        Tracking,
        Choice,
        Origin,
        OptionalSwitch.Bind(nameof(GroupOptions.NearCacheRepeatedReads),
            group => group.NearCacheRepeatedReads, (group, value) => group.NearCacheRepeatedReads = value,
            "Whether a node with free memory also copies any key that it reads twice within ten seconds. It is on "
            + "with an origin, unless `near-cache-min-reads` is set or `request-timeout` is below 2.5 seconds."),
    ];

    /// <summary>The settings whose differences between members are reported.</summary>
    public static IEnumerable<GroupSetting> Compared => All.Where(setting => setting != Tracking && setting != Choice);

    /// <summary>The settings that have a configuration key.</summary>
    public static IEnumerable<GroupSetting> Configurable =>
        Compared.Where(setting => setting != Loader && setting != Origin);

    /// <summary>Returns the definition that announces <paramref name="options"/> to other members.</summary>
    public static GroupDefinition ToDefinition(GroupOptions options, bool isDeclared) =>
        new(isDeclared, [.. All.Select(setting => setting.Get(options))]);

    /// <summary>
    /// Returns valid options without a loader for a definition. A value that is invalid on this node, such as an
    /// eviction policy of a newer version, is replaced by the default.
    /// </summary>
    public static GroupOptions ToOptions(string group, GroupDefinition definition)
    {
        var options = new GroupOptions { Name = group };
        foreach (GroupSetting setting in All) setting.Set(options, definition.GetValue(setting));
        HashSet<string> invalid = [.. options.FindErrors().Select(error => error.Option)];
        foreach (GroupSetting setting in All.Where(setting => invalid.Contains(setting.Name)))
        {
            setting.Set(options, GetDefault(setting));
        }

        // A definition does not say whether its member has set the timeout or the read rate.
        if (options.LoadTimeout == Defaults.LoadTimeout) options.ExplicitLoadTimeout = null;
        if (options.NearCacheMinReadsPerSecond.Equals(Defaults.NearCacheMinReadsPerSecond))
        {
            options.ExplicitMinReads = null;
        }

        options.Unset = definition.Unset;
        return options;
    }

    /// <summary>Returns a definition whose unset options have a server's defaults, unless those are null.</summary>
    public static GroupDefinition WithDefaults(this GroupDefinition definition, GroupOptions? defaults)
    {
        if (defaults is null || definition.Unset is InheritableOptions.None) return definition;
        return definition with { Settings = [.. All.Select(Resolve)] };

        long Resolve(GroupSetting setting)
        {
            long announced = definition.GetValue(setting);
            bool isInheritable = Enum.TryParse(setting.Name, out InheritableOptions option);
            if (!isInheritable || !definition.Unset.HasFlag(option)) return announced;

            if (setting != ReplicaCount) return setting.Get(defaults);

            // Sessions and FusionCache announce a replica, which they keep even on servers with --replicas 0.
            bool hasFlag = defaults.ReplicaChoice is ReplicaChoice.Explicit;
            return hasFlag ? Math.Max(announced, defaults.ReplicaCount) : announced;
        }
    }

    /// <summary>Returns a setting's value in a definition, or its default if an older version omitted it.</summary>
    public static long GetValue(this GroupDefinition definition, GroupSetting setting)
    {
        int index = All.IndexOf(setting, startIndex: 0, ReferenceEqualityComparer.Instance);
        return index < definition.Settings.Length ? definition.Settings[index] : GetDefault(setting);
    }

    /// <summary>Returns whether the member that has sent a definition knows a setting.</summary>
    public static bool Contains(this GroupDefinition definition, GroupSetting setting) =>
        All.IndexOf(setting, startIndex: 0, ReferenceEqualityComparer.Instance) < definition.Settings.Length;

    /// <summary>Returns where the replica count of a definition comes from.</summary>
    public static ReplicaChoice GetReplicaChoice(this GroupDefinition definition) =>
        (ReplicaChoice)definition.GetValue(Choice);

    /// <summary>Returns the value that a setting has unless it is configured.</summary>
    public static long GetDefault(GroupSetting setting) => setting.Get(Defaults);

    private static GroupSetting Fixed(GroupSetting setting) => setting with { IsFixed = true };

    /// <summary>Converts the values of one type to and from the numbers that members exchange, and to text.</summary>
    private sealed class SettingType<T>(Func<T, long> encode, Func<long, T> decode, Func<T, string?> format)
    {
        public GroupSetting Bind(string name, Func<GroupOptions, T> get, Action<GroupOptions, T> set, string help) =>
            new(
                name,
                group => encode(get(group)),
                (group, number) => set(group, decode(number)),
                number => format(decode(number)) ?? NotSet,
                set,
                help);
    }
}

/// <summary>Converts one property of <see cref="GroupOptions"/> to and from the number that members exchange.</summary>
/// <param name="Name">The name of the property.</param>
/// <param name="Get">Returns the property's value as a number.</param>
/// <param name="Set">Sets the property from a number.</param>
/// <param name="Format">Formats a number for logs and health reports.</param>
/// <param name="Setter">An action that sets the property from a value of its own type, for configuration.</param>
/// <param name="Help">The description in the server's help and the configuration reference.</param>
internal sealed record GroupSetting(
    string Name,
    Func<GroupOptions, long> Get,
    Action<GroupOptions, long> Set,
    Func<long, string> Format,
    Delegate Setter,
    string Help)
{
    /// <summary>Whether the setting is read only once, when a node creates the group's storage.</summary>
    public bool IsFixed { get; init; }
}
