using System.Collections.Concurrent;
using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Reports;
using Pinyon.Server.Loaders;

namespace Pinyon.Server.Configuration;

/// <summary>Creates and owns the origins of the server's groups.</summary>
internal sealed class ServerGroups : IDisposable
{
    private static readonly HealthProblem DescriptorShortage = new(
        HealthProblem.ConnectionLimit,
        "Loads have waited for file descriptors in the last minute. Raise the limit on open files (ulimit -n).");

    private readonly ConcurrentDictionary<string, GroupOrigin> _origins = new(StringComparer.Ordinal);

    /// <summary>The latest <see cref="ConfiguredGroup.SettingText"/> of each group.</summary>
    private readonly Dictionary<string, string> _settingTexts = new(StringComparer.Ordinal);

    private readonly OriginDescriptorBudget _descriptors;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;

    public ServerGroups(ServerOptions options, TimeProvider time, ILogger<ServerGroups>? logger = null)
    {
        _logger = logger ?? NullLogger<ServerGroups>.Instance;
        _time = time;
        _descriptors = new OriginDescriptorBudget(options.OriginDescriptors, time);
        All = [.. options.Node.Groups.Select(group => group.Clone())];
        foreach (ConfiguredGroup configured in options.Groups)
        {
            Update(configured, All.First(group => group.Name == configured.Options.Name));
        }
    }

    /// <summary>The options of every group with which the node starts, with their loaders.</summary>
    public IReadOnlyList<GroupOptions> All { get; }

    /// <summary>Unusable credential files, the quirks of web origins, and a lack of file descriptors.</summary>
    public IEnumerable<HealthProblem> FindProblems(PinyonNode node) => _origins
        .SelectMany(each => FindProblems(node, each.Key, each.Value))
        .Concat(_descriptors.WasShortWithin(TimeSpan.FromMinutes(1)) ? [DescriptorShortage] : []);

    /// <summary>Creates or changes the origin of a group, if it has one. Calls must not overlap.</summary>
    /// <param name="configured">The group's settings.</param>
    /// <param name="group">Receives the origin's loader.</param>
    /// <returns>Whether the settings differ from the group's previous ones.</returns>
    public bool Update(ConfiguredGroup configured, GroupOptions group)
    {
        string text = configured.SettingText;
        bool isChanged = text != _settingTexts.GetValueOrDefault(group.Name);
        if (configured.HasOrigin)
        {
            if (!_origins.TryGetValue(group.Name, out GroupOrigin? origin))
            {
                _origins[group.Name] = origin = new GroupOrigin(configured, _descriptors, _logger, _time);
            }
            else if (isChanged)
            {
                // These options need a restart, so the loader must keep the limits with which the group calls it.
                configured.Options.MaxConcurrentLoads = origin.Group.Options.MaxConcurrentLoads;
                configured.Options.LoadTimeout = origin.Group.Options.LoadTimeout;
                origin.Configure(configured);
            }

            group.Loader = origin.LoadAsync;
            group.SliceLoader = origin.LoadSliceAsync;
            group.ReportsProgress = true;
            group.OriginName = origin.Loader.Name;
            group.OriginVersion = origin.Loader.Identity;
        }

        _settingTexts[group.Name] = text;
        return isChanged;
    }

    /// <summary>Gives a group the version of its origin's current loader. Returns true if that has changed.</summary>
    public bool UpdateOriginVersion(GroupOptions group)
    {
        if (group.OriginVersion is null) return false;
        string version = _origins[group.Name].Loader.Identity;
        bool isChanged = version != group.OriginVersion;
        group.OriginVersion = version;
        return isChanged;
    }

    public GroupOrigin? FindOrigin(string group) => _origins.GetValueOrDefault(group);

    /// <summary>Returns what is known about a group's web origin, or null if the group has none.</summary>
    public QuirkDetector? FindQuirks(string group) => (FindOrigin(group)?.Loader as HttpLoader)?.Quirks;

    /// <inheritdoc cref="GroupOrigin.ReloadSecrets"/>
    public void ReloadSecrets(string group, Func<bool> mayUpdate) => _origins[group].ReloadSecrets(mayUpdate);

    /// <inheritdoc cref="GroupOrigin.ReturnSurplusDescriptors"/>
    public void ReturnSurplusDescriptors()
    {
        foreach (GroupOrigin origin in _origins.Values) origin.ReturnSurplusDescriptors();
    }

    public void Dispose()
    {
        foreach (GroupOrigin origin in _origins.Values) origin.Dispose();
    }

    private IEnumerable<HealthProblem> FindProblems(PinyonNode node, string group, GroupOrigin origin)
    {
        IEnumerable<HealthProblem> quirks =
            FindQuirks(group)?.FindProblems(() => node.Api.Groups.Open(group)?.Statistics.Entries ?? 0) ?? [];
        if (origin.Mismatches.Problem is { } mismatches) quirks = quirks.Append(mismatches);
        return origin.FileProblem is { } file ? quirks.Prepend(new(HealthProblem.UnusableFile, file)) : quirks;
    }
}
