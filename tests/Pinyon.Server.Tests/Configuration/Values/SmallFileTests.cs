using System.Net.Sockets;
using Pinyon.AspNetCore.Configuration;
using Pinyon.Server.Configuration.Values;

namespace Pinyon.Server.Tests.Configuration.Values;

/// <summary>Checks that reading any kind of path promptly returns either the content or an error message.</summary>
public sealed class SmallFileTests : IDisposable
{
    private const string NoFile = "cannot be read: it is a pipe or a device, not a regular file";

    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(20);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("pinyon-files-");

    private string Path => System.IO.Path.Combine(_directory.FullName, "file");

    [Theory]
    [InlineData(0)]
    [InlineData(100_000)]
    [InlineData(1 << 20)]
    [Trait("Tier", "integration")]
    public async Task Reading_a_regular_file_returns_its_content(int length)
    {
        byte[] content = new byte[length];
        new Random(1).NextBytes(content);
        await File.WriteAllBytesAsync(Path, content, TestContext.Current.CancellationToken);

        (await ReadAsync(Path)).Value.ShouldBe(content);
    }

    [Fact]
    public async Task Reading_a_symbolic_link_returns_the_content_of_its_target()
    {
        await File.WriteAllTextAsync(Path, "pine", TestContext.Current.CancellationToken);
        SpecialFiles.MakeLink($"{Path}.link", Path);

        (await ReadAsync($"{Path}.link")).Value.ShouldBe("pine"u8.ToArray());
    }

    [Fact]
    public async Task A_file_larger_than_one_megabyte_is_refused()
    {
        await File.WriteAllBytesAsync(Path, new byte[(1 << 20) + 1], TestContext.Current.CancellationToken);

        (await ReadAsync(Path)).Errors.ShouldBe(["exceeds 1MB"]);
    }

    [Theory]
    [InlineData("")]
    [InlineData("/more")]
    public async Task A_missing_file_is_reported_as_nonexistent(string more) =>
        (await ReadAsync(Path + more)).Errors.ShouldBe(["does not exist"]);

    [Fact]
    public async Task A_path_below_a_regular_file_is_reported_as_nonexistent()
    {
        await File.WriteAllTextAsync(Path, "", TestContext.Current.CancellationToken);

        (await ReadAsync($"{Path}/more")).Errors.ShouldBe(["does not exist"]);
    }

    [Fact]
    public async Task A_directory_is_reported_as_unreadable() =>
        (await ReadAsync(_directory.FullName)).Errors.ShouldBe(["cannot be read: it is a directory"]);

    [Fact]
    public async Task A_symbolic_link_to_itself_is_reported_as_unreadable()
    {
        SpecialFiles.MakeLink(Path, Path);

        (await ReadAsync(Path)).Errors.ShouldHaveSingleItem().ShouldStartWith("cannot be read: ");
    }

    [Theory]
    [InlineData("a\0b")]
    [InlineData("")]
    public async Task An_invalid_file_name_is_reported_as_unreadable(string name) =>
        (await ReadAsync(name)).Errors.ShouldHaveSingleItem().ShouldStartWith("cannot be read: ");

    [Fact]
    public async Task An_overlong_file_name_is_reported_as_unreadable() =>
        (await ReadAsync($"{Path}{new string('a', 300)}")).Errors.ShouldHaveSingleItem()
            .ShouldStartWith("cannot be read: ");

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_named_pipe_is_refused_without_blocking()
    {
        await SpecialFiles.MakePipeAsync(Path);

        (await ReadAsync(Path)).Errors.ShouldBe([NoFile]);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_Unix_socket_is_reported_as_unreadable()
    {
        using Socket socket = SpecialFiles.MakeSocket(Path);

        (await ReadAsync(Path)).Errors.ShouldBe(["cannot be read: it is a socket or a device, not a file"]);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_device_with_endless_content_is_refused_as_too_large() =>
        (await ReadAsync("/dev/zero")).Errors.ShouldBe(["exceeds 1MB"]);

    public void Dispose() => _directory.Delete(recursive: true);

    private static Task<Parsed<byte[]>> ReadAsync(string path) =>
        Task.Run(() => SmallFile.Read(path), TestContext.Current.CancellationToken)
            .WaitAsync(LongTimeout, TestContext.Current.CancellationToken);
}
