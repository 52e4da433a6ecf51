using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Reports;
using Pinyon.Server.Loaders;

namespace Pinyon.Server.Configuration;

/// <summary>Creates and owns the origins of the server's groups.</summary>
internal sealed class ServerGroups : IDisposable
{
    private readonly Dictionary<ConfiguredGroup, GroupOrigin> _origins = [];

    public ServerGroups(ServerOptions options, TimeProvider time, ILogger<ServerGroups>? logger = null)
    {
        logger ??= NullLogger<ServerGroups>.Instance;
        All = [.. options.Node.Groups.Select(group => group.Clone())];
        foreach (ConfiguredGroup configured in options.Groups.Where(group => group.HasOrigin))
        {
            GroupOrigin origin = _origins[configured] = new GroupOrigin(configured, logger, time);
            GroupOptions group = All.First(group => group.Name == configured.Options.Name);
            group.Loader = origin.LoadAsync;
            group.OriginName = origin.Loader.Name;
            group.OriginVersion = origin.Loader.Identity;
        }
    }

    /// <summary>The options of every group, with their loaders.</summary>
    public IReadOnlyList<GroupOptions> All { get; }

    /// <summary>The credential files that cannot be used, and the origins whose headers prevent caching.</summary>
    public IEnumerable<HealthProblem> Problems => _origins.SelectMany(each => FindProblems(each.Key, each.Value));

    public void Dispose()
    {
        foreach (GroupOrigin origin in _origins.Values) origin.Dispose();
    }

    private static IEnumerable<HealthProblem> FindProblems(ConfiguredGroup group, GroupOrigin origin)
    {
        if (origin.FileProblem is { } file) yield return new HealthProblem(HealthProblem.UnusableFile, file);

        // An origin may forbid caching on purpose. That is a problem only if the group was given a lifetime.
        bool expectsCaching = group.OverridesCacheHeaders is null
            && group.Options is not { TimeToLive: null, RefreshAfter: null };
        if (expectsCaching && origin.Loader is HttpLoader { AreValuesExpiredOnArrival: true })
        {
            yield return new HealthProblem(
                HealthProblem.UncachedOrigin,
                $"Every read of the group '{group.Options.Name}' goes to its origin despite the group's lifetime, "
                + "because headers such as max-age=0 or no-cache make the values expire at once.");
        }
    }
}
