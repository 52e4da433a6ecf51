using Pinyon.Server.Configuration.Groups;
using Pinyon.Server.Loaders;
using Pinyon.Server.Loaders.Sql;

namespace Pinyon.Server.Configuration;

/// <summary>The groups of a standalone node: the default group, the configured ones, and the demonstration.</summary>
internal sealed class ServerGroups : IDisposable
{
    private const double DemoShare = 0.1;

    private readonly List<IDisposable> _loaders = [];
    private readonly TimeProvider _time;

    public ServerGroups(ServerOptions options, TimeProvider time)
    {
        _time = time;
        List<GroupOptions> groups = [.. options.Groups.Select(Of)];
        if (options.Demo) AddDemo(groups);
        if (!IsThere(groups, PinyonNodeOptions.DefaultGroup))
        {
            groups.Insert(0, new GroupOptions { Name = PinyonNodeOptions.DefaultGroup });
        }

        All = [.. groups.Select(group => options.Policy.ApplyTo(group, options.Groups))];
    }

    public IReadOnlyList<GroupOptions> All { get; }

    public void Dispose() => _loaders.ForEach(loader => loader.Dispose());

    /// <summary>The names of all groups of a node with these settings.</summary>
    public static string[] NamesOf(IEnumerable<GroupSetting> groups, bool demo) =>
    [
        .. groups.Select(group => group.Options.Name)
            .Union(demo ? [PinyonNodeOptions.DefaultGroup, DemoScoresLoader.GroupName] : [PinyonNodeOptions.DefaultGroup]),
    ];

    // A group of that name keeps its options, and its loader if it has one.
    private static void AddDemo(List<GroupOptions> groups)
    {
        int i = groups.FindIndex(group => group.Name is DemoScoresLoader.GroupName);
        GroupOptions demo = new() { Name = DemoScoresLoader.GroupName, Loader = DemoScoresLoader.LoadAsync, CapacityShare = DemoShare };
        if (i < 0) groups.Add(demo);
        else groups[i].Loader ??= demo.Loader;
    }

    private static bool IsThere(List<GroupOptions> groups, string name) =>
        groups.Exists(group => string.Equals(group.Name, name, StringComparison.Ordinal));

    private GroupOptions Of(GroupSetting setting)
    {
        GroupOptions options = setting.Options.Clone();
        if (setting.Directory is { } directory)
        {
            options.Loader = new FileLoader(directory, setting.MaxLoadBytes).LoadAsync;
            return options;
        }

        if (setting.Sql is { } source)
        {
            SqlLoader database = source.CreateLoader();
            _loaders.Add(database);
            options.Loader = database.LoadAsync;
            return options;
        }

        if (setting.Origin is not { } origin)
        {
            return options;
        }

        var loader = new HttpLoader(origin, setting.MaxLoadBytes, options.MaxConcurrentLoads, _time);
        _loaders.Add(loader);
        options.Loader = loader.LoadAsync;
        return options;
    }
}
