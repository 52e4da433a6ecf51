namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>A temporary file for a server's <c>--tokens</c>.</summary>
internal sealed class TokensFile : IDisposable
{
    public string Path { get; } = System.IO.Path.GetTempFileName();

    /// <summary>Adds a line for a specification such as <c>ops:admin,write</c>, and returns the new token.</summary>
    public async Task<string> AddAsync(string specification)
    {
        string note = await Tool.RunAsync(
            "sh", ["-c", "\"$@\" >>\"$0\"", Path, .. ServerNode.Command, "--new-token", specification]);
        return note.Split('\n').Single(line => line.StartsWith(' ')).Trim();
    }

    public void Revoke(string name) => File.WriteAllLines(
        Path, File.ReadAllLines(Path).Where(line => !line.StartsWith($"{name} ", StringComparison.Ordinal)));

    public void Dispose() => File.Delete(Path);
}
