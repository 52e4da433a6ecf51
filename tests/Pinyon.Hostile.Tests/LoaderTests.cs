using System.Diagnostics;
using System.Net;

namespace Pinyon.Hostile.Tests;

/// <summary>Tests origins that contain unexpected kinds of files.</summary>
public sealed class LoaderTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-hostile-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task The_file_loader_treats_named_pipes_as_missing_without_blocking()
    {
        const int pipes = 24;
        string[] names = [.. Enumerable.Range(0, pipes).Select(i => $"pipe-{i}")];
        using (var made = Process.Start("mkfifo", names.Select(name => Path.Combine(_directory.FullName, name))))
        {
            await made.WaitForExitAsync(TestContext.Current.CancellationToken);
        }

        await using LocalCluster cluster = await LocalCluster.StartAsync(
            "--groups", $"docs=file:{_directory.FullName}");

        HttpResponseMessage[] answers = await Task.WhenAll(
            names.Select((name, i) => cluster.GetAsync(cluster.Nodes[i % 3], $"_geecache/docs/{name}")));

        answers.ShouldAllBe(answer => answer.StatusCode == HttpStatusCode.NotFound);
        await cluster.ShouldAnswerAsync();
    }
}
