using System.Collections.Immutable;
using System.Globalization;
using Pinyon.Messages;
using Pinyon.Store.Eviction;
using Pinyon.Text;

namespace Pinyon.Groups;

/// <summary>The table of the group options that members exchange, with conversions to and from definitions.</summary>
internal static class GroupSettings
{
    private static readonly GroupOptions Defaults = new() { Name = PinyonNodeOptions.DefaultGroup };

    public static GroupSetting ReplicaCount { get; } = Integer(
        nameof(GroupOptions.ReplicaCount), group => group.ReplicaCount, (group, value) => group.ReplicaCount = value);

    public static GroupSetting UseHashTags { get; } = Fixed(Switch(
        nameof(GroupOptions.UseHashTags), group => group.UseHashTags, (group, value) => group.UseHashTags = value));

    /// <summary>Whether the group has a loader. The loader itself is code, and stays on its member.</summary>
    public static GroupSetting Loader { get; } =
        Switch(nameof(GroupOptions.Loader), group => group.HasLoader, (_, _) => { });

    /// <summary>All settings. Their order is part of the wire format, so append new settings at the end.</summary>
    public static ImmutableArray<GroupSetting> All { get; } =
    [
        ReplicaCount,
        UseHashTags,
        Loader,
        Switch(nameof(GroupOptions.WaitForReplicas),
            group => group.WaitForReplicas, (group, value) => group.WaitForReplicas = value),
        OptionalDuration(nameof(GroupOptions.TimeToLive),
            group => group.TimeToLive, (group, value) => group.TimeToLive = value),
        OptionalDuration(nameof(GroupOptions.TimeToIdle),
            group => group.TimeToIdle, (group, value) => group.TimeToIdle = value),
        OptionalDuration(nameof(GroupOptions.RefreshAfter),
            group => group.RefreshAfter, (group, value) => group.RefreshAfter = value),
        Duration(nameof(GroupOptions.NotFoundTimeToLive),
            group => group.NotFoundTimeToLive, (group, value) => group.NotFoundTimeToLive = value),
        Duration(nameof(GroupOptions.StaleIfError),
            group => group.StaleIfError, (group, value) => group.StaleIfError = value),
        Integer(nameof(GroupOptions.MaxConcurrentLoads),
            group => group.MaxConcurrentLoads, (group, value) => group.MaxConcurrentLoads = value),
        Fixed(Duration(nameof(GroupOptions.LoadTimeout),
            group => group.LoadTimeout, (group, value) => group.LoadTimeout = value)),
        Fixed(Number(nameof(GroupOptions.JitterRatio),
            group => group.JitterRatio, (group, value) => group.JitterRatio = value)),
        Fixed(Number(nameof(GroupOptions.CapacityShare),
            group => group.CapacityShare, (group, value) => group.CapacityShare = value)),
        Fixed(Switch(nameof(GroupOptions.EnableNearCache),
            group => group.EnableNearCache, (group, value) => group.EnableNearCache = value)),
        Fixed(Number(nameof(GroupOptions.NearCacheMinReadsPerSecond),
            group => group.NearCacheMinReadsPerSecond, (group, value) => group.NearCacheMinReadsPerSecond = value)),
        Fixed(new(nameof(GroupOptions.Eviction),
            group => (long)group.Eviction,
            (group, value) => group.Eviction = (EvictionPolicyKind)value,
            value => EvictionPolicies.GetName((EvictionPolicyKind)value))),
        Fixed(Integer(nameof(GroupOptions.MaxEntries),
            group => group.MaxEntries, (group, value) => group.MaxEntries = value)),
        Fixed(Integer(nameof(GroupOptions.MidpointOldPercent),
            group => group.MidpointOldPercent, (group, value) => group.MidpointOldPercent = value)),
        Fixed(Duration(nameof(GroupOptions.MidpointOldTime),
            group => group.MidpointOldTime, (group, value) => group.MidpointOldTime = value)),
        new(nameof(GroupOptions.RedisDatabase),
            group => group.RedisDatabase ?? 0,
            (group, value) => group.RedisDatabase = value == 0 ? null : int.CreateSaturating(value),
            value => value == 0 ? "not set" : value.ToString(CultureInfo.InvariantCulture)),
        Fixed(new(nameof(GroupOptions.EvictionScope),
            group => (long)group.EvictionScope,
            (group, value) => group.EvictionScope = (EvictionScope)value,
            value => ((EvictionScope)value).ToString().ToLowerInvariant())),
        OptionalDuration(nameof(GroupOptions.StampedeTimeout),
            group => group.StampedeTimeout, (group, value) => group.StampedeTimeout = value),
    ];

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

        return options;
    }

    /// <summary>Returns a setting's value in a definition, or its default if an older version omitted it.</summary>
    public static long GetValue(this GroupDefinition definition, GroupSetting setting)
    {
        int index = All.IndexOf(setting, startIndex: 0, ReferenceEqualityComparer.Instance);
        return index < definition.Settings.Length ? definition.Settings[index] : GetDefault(setting);
    }

    /// <summary>Returns the value that a setting has unless it is configured.</summary>
    public static long GetDefault(GroupSetting setting) => setting.Get(Defaults);

    private static GroupSetting Fixed(GroupSetting setting) => setting with { IsFixed = true };

    private static GroupSetting Switch(string name, Func<GroupOptions, bool> get, Action<GroupOptions, bool> set) =>
        new(name, group => get(group) ? 1 : 0, (group, value) => set(group, value != 0), FormatSwitch);

    private static GroupSetting Integer(string name, Func<GroupOptions, int> get, Action<GroupOptions, int> set) => new(
        name,
        group => get(group),
        (group, value) => set(group, int.CreateSaturating(value)),
        value => value.ToString(CultureInfo.InvariantCulture));

    private static GroupSetting Number(string name, Func<GroupOptions, double> get, Action<GroupOptions, double> set) =>
        new(
            name,
            group => BitConverter.DoubleToInt64Bits(get(group)),
            (group, value) => set(group, BitConverter.Int64BitsToDouble(value)),
            value => BitConverter.Int64BitsToDouble(value).ToString(CultureInfo.InvariantCulture));

    private static GroupSetting Duration(
        string name, Func<GroupOptions, TimeSpan> get, Action<GroupOptions, TimeSpan> set) =>
        new(name, group => get(group).Ticks, (group, value) => set(group, new TimeSpan(value)), FormatDuration);

    // An optional duration is never zero, so zero can stand for null.
    private static GroupSetting OptionalDuration(
        string name, Func<GroupOptions, TimeSpan?> get, Action<GroupOptions, TimeSpan?> set) => new(
        name,
        group => get(group)?.Ticks ?? 0,
        (group, value) => set(group, value == 0 ? null : new TimeSpan(value)),
        value => value == 0 ? "not set" : FormatDuration(value));

    private static string FormatSwitch(long value) => value == 0 ? "off" : "on";

    private static string FormatDuration(long ticks) => Quantity.FormatDuration(new TimeSpan(ticks));
}
