using Pinyon.TestKit.Processes;
using static Pinyon.Server.Tests.Files.FileServer;

namespace Pinyon.Server.Tests.Files;

/// <summary>Tests the large files of a directory, which a node streams from its own copy.</summary>
public sealed class DirectoryFileTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-files-");
    private readonly VerifiedFile _file = new((17 << 20) + 5);

    public DirectoryFileTests()
    {
        File.WriteAllBytes(FilePath, _file.ReadAll());
        File.SetLastWriteTimeUtc(FilePath, DateTime.UnixEpoch);
    }

    private string FilePath => Path.Combine(_directory.FullName, "f");

    public void Dispose() => _directory.Delete(recursive: true);

    [Fact]
    public async Task A_large_file_is_streamed_uncached_and_can_be_resumed()
    {
        await using FileServer server = await StartAsync($"file:{_directory.FullName}");

        await server.ShouldServeAsync(_file);
        RestReply head = await server.Rest.SendAsync($"HEAD {Key}");
        RestReply rest =
            await server.Rest.SendAsync($"GET {Key}", null, $"Range: bytes={17 << 20}-", $"If-Range: {head.ETag}");

        rest.ShouldHaveStatus(206).Body.ShouldBe(_file.Read(17 << 20, 5));
        (server.StoredSlices, server.Node.GetGroup("g").Statistics.Entries).ShouldBe((0, 0));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_write_aborts_a_download_but_a_rename_does_not(bool isInPlace)
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows refuses to write a file that is being read.");
        await using FileServer server = await StartAsync($"file:{_directory.FullName}");
        await using Stream body = await server.OpenAsync();
        VerifiedFile next = _file with { Version = 2 };

        string written = isInPlace ? FilePath : $"{FilePath}.new";
        await File.WriteAllBytesAsync(written, next.ReadAll(), TestContext.Current.CancellationToken);
        if (!isInPlace) File.Move(written, FilePath, overwrite: true);

        (await _file.VerifyAsync(body) == _file.Length).ShouldBe(!isInPlace);
        await server.ShouldServeAsync(next);
    }

    [Fact]
    public async Task An_explicit_limit_still_refuses()
    {
        await using FileServer server = await StartAsync($"file:{_directory.FullName};max-value-size=16MB");

        (await server.Rest.SendAsync($"GET {Key}")).ShouldBeProblem(502, "load_failed").ShouldContain("allowed");
    }
}
