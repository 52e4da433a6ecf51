using System.Collections.Immutable;
using Pinyon.Server.Configuration.Groups;
using Pinyon.Server.Configuration.Sources;
using Pinyon.Server.Configuration.Table;
using static Pinyon.Server.Configuration.Sources.SettingReader;

namespace Pinyon.Server.Configuration;

/// <summary><c>--eviction</c> and its knobs, for groups that do not set their own; null: not given.</summary>
internal sealed record DefaultPolicy(EvictionPolicyKind Kind, int? OldPercent, TimeSpan? OldTime)
{
    private const EvictionPolicyKind Midpoint = EvictionPolicyKind.MidpointLru;

    /// <summary>Reads the flags, and refuses knobs that would have no effect.</summary>
    public static DefaultPolicy Read(
        SettingReader settings, Reading<ImmutableArray<GroupSetting>> groups, List<string> faults)
    {
        Reading<EvictionPolicyKind> kind = settings.Read(GroupSettings.Policy);
        Reading<int> share = settings.Read(GroupSettings.OldShare, fallback: null, "");
        Reading<TimeSpan> time = settings.Read(GroupSettings.OldTime, fallback: null, "");
        var policy = new DefaultPolicy(
            kind.Or(Midpoint), share.IsGood ? share.Value : null, time.IsGood ? time.Value : null);

        ImmutableArray<GroupSetting> all = groups.Value.IsDefault ? [] : groups.Value;   // also those with faults
        faults.AddRange(
            from setting in all
            where policy.ApplyTo(setting.Options, [setting]).Eviction != Midpoint
            from word in setting.Words
            where word.Option is nameof(GroupOptions.MidpointOldPercent) or nameof(GroupOptions.MidpointOldTime)
            select $"{groups.Subject} (group '{setting.Options.Name}') {word.Name} needs eviction=midpoint-lru");
        if (policy.Kind == Midpoint || all.Any(group => group.Options.Eviction == Midpoint)) return policy;

        if (share.IsGood) faults.Add($"{share.Subject} needs {GroupSettings.Policy.Flag} midpoint-lru");
        if (time.IsGood) faults.Add($"{time.Subject} needs {GroupSettings.Policy.Flag} midpoint-lru");
        return policy;
    }

    /// <summary>Fills in what the group's own configuration leaves open.</summary>
    public GroupOptions ApplyTo(GroupOptions group, ImmutableArray<GroupSetting> configured)
    {
        GroupSetting? own = configured.FirstOrDefault(setting => setting.Options.Name == group.Name);
        group = group.Clone();
        group.Eviction = Choose(nameof(group.Eviction), group.Eviction, Kind);
        group.MidpointOldPercent = Choose(nameof(group.MidpointOldPercent), group.MidpointOldPercent, OldPercent);
        group.MidpointOldTime = Choose(nameof(group.MidpointOldTime), group.MidpointOldTime, OldTime);
        return group;

        T Choose<T>(string option, T ofGroup, T? ofNode)
            where T : struct => own?.Sets(option) is true ? ofGroup : ofNode ?? ofGroup;
    }
}
