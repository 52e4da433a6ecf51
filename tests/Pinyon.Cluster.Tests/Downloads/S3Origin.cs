namespace Pinyon.Cluster.Tests.Downloads;

/// <summary>A private bucket of SeaweedFS, in a network namespace with its nodes.</summary>
public sealed class S3Origin : IDownloadOrigin
{
    private readonly ObjectStore _store = new();

    public async Task<string> StartAsync(DirectoryInfo directory)
    {
        await _store.StartAsync();
        return $"s3://{ObjectStore.Bucket}/{{+key}}";
    }

    public async Task PublishAsync(DirectoryInfo folder)
    {
        foreach (FileInfo file in folder.EnumerateFiles("*", SearchOption.AllDirectories))
        {
            using var content = new StreamContent(file.OpenRead());
            await _store.PutAsync(Path.GetRelativePath(folder.Parent!.FullName, file.FullName), content);
        }
    }

    public ValueTask DisposeAsync() => _store.DisposeAsync();

    ServerNode IDownloadOrigin.CreateNode(string name) => _store.Sandbox.CreateNode(name, _store.Variables);
}
