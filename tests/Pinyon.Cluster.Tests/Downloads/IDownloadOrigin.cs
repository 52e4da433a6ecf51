namespace Pinyon.Cluster.Tests.Downloads;

/// <summary>A real store from which a cluster loads files.</summary>
public interface IDownloadOrigin : IAsyncDisposable
{
    /// <summary>Returns a node that can reach the started store. Clients run on the same host.</summary>
    internal ServerNode CreateNode(string name) => ServerNode.WithFreePorts(name);

    /// <summary>Starts the store, and returns its origin as written in <c>--groups</c>, with <c>{+key}</c>.</summary>
    /// <param name="directory">An empty directory for the store's own files.</param>
    Task<string> StartAsync(DirectoryInfo directory);

    /// <summary>Serves the files below a folder. A file's key is its path, beginning with the folder's name.</summary>
    Task PublishAsync(DirectoryInfo folder);
}
