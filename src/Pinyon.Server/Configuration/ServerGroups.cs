using Pinyon.Server.Loaders;
using Pinyon.Server.Loaders.Sql;

namespace Pinyon.Server.Configuration;

/// <summary>Creates and owns the loaders of the server's groups.</summary>
internal sealed class ServerGroups : IDisposable
{
    private readonly List<IDisposable> _loaders = [];

    public ServerGroups(ServerOptions options, TimeProvider time)
    {
        All = [.. options.Node.Groups.Select(group => group.Clone())];
        foreach (ConfiguredGroup configured in options.Groups)
        {
            GroupOptions group = All.First(group => group.Name == configured.Options.Name);
            if (configured.Directory is { } directory)
            {
                group.OriginName = $"file:{directory}";
                var loader = new FileLoader(directory, configured.MaxValueBytes, group.LoadedTimeToLive, time);
                group.Loader = loader.LoadAsync;
            }
            else if (configured.GetSqlOptions() is { } source)
            {
                group.OriginName = $"{configured.Database}";
                SqlLoader loader = source.CreateLoader();
                _loaders.Add(loader);
                group.Loader = loader.LoadAsync;
            }
            else if (configured.Origin is { } origin)
            {
                group.OriginName = origin.Server;
                var loader = new HttpLoader(origin, configured.MaxValueBytes, group, time);
                _loaders.Add(loader);
                group.Loader = loader.LoadAsync;
            }
        }
    }

    /// <summary>The options of every group, with their loaders.</summary>
    public IReadOnlyList<GroupOptions> All { get; }

    public void Dispose() => _loaders.ForEach(loader => loader.Dispose());
}
