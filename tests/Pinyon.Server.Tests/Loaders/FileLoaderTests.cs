using System.Net.Sockets;
using System.Text;
using Pinyon.Server.Loaders;
using Pinyon.Server.Tests.Configuration.Values;
using Pinyon.Values;

namespace Pinyon.Server.Tests.Loaders;

public sealed class FileLoaderTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("pinyon-files-").FullName;

    public FileLoaderTests()
    {
        Directory.CreateDirectory(Path.Combine(_root, "docs", "sub"));
        File.WriteAllText(Path.Combine(_root, "outside.txt"), "secret");
        File.WriteAllText(Path.Combine(_root, "docs", "sub", "a b.txt"), "text");
        File.WriteAllText(Path.Combine(_root, "docs", "large"), new string('x', 101));
        File.WriteAllText(Path.Combine(_root, "docs", "empty"), "");
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory]
    [InlineData("sub/a b.txt", "text")]
    [InlineData("empty", "")]
    public async Task Loading_a_key_returns_the_content_of_its_file(string key, string content)
    {
        LoadResult result = await LoadAsync(key);

        result.Status.ShouldBe(LoadStatus.Found);
        Encoding.UTF8.GetString(result.Bytes.Span).ShouldBe(content);
    }

    [Theory]
    [InlineData("none")]
    [InlineData("sub")]
    [InlineData("sub/")]
    [InlineData("/sub/a b.txt")]
    [InlineData("../outside.txt")]
    [InlineData("sub/../../outside.txt")]
    [InlineData("sub/../empty")]
    [InlineData("sub\\a b.txt")]
    [InlineData("large/x")]
    public async Task A_key_that_names_no_file_inside_the_directory_is_not_found(string key) =>
        (await LoadAsync(key)).Status.ShouldBe(LoadStatus.NotFound);

    [Theory]
    [InlineData("link")]
    [InlineData("up/outside.txt")]
    public async Task A_file_outside_the_directory_is_not_found_through_a_symbolic_link(string key)
    {
        SpecialFiles.MakeLink(Path.Combine(_root, "docs", "link"), Path.Combine(_root, "outside.txt"));
        SpecialFiles.MakeLink(Path.Combine(_root, "docs", "up"), _root);

        (await LoadAsync(key)).Status.ShouldBe(LoadStatus.NotFound);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Pipes_and_sockets_and_devices_are_reported_as_not_found_without_blocking()
    {
        string docs = Path.Combine(_root, "docs");
        await SpecialFiles.MakePipeAsync(Path.Combine(docs, "pipe"));
        using Socket socket = SpecialFiles.MakeSocket(Path.Combine(docs, "socket"));

        foreach (string key in (string[])["pipe", "socket"])
        {
            LoadResult result = await Task.Run(() => LoadAsync(key).AsTask(), TestContext.Current.CancellationToken)
                .WaitAsync(TimeSpan.FromSeconds(20), TestContext.Current.CancellationToken);
            result.Status.ShouldBe(LoadStatus.NotFound, key);
        }

        (await new FileLoader("/dev", 100, groupLifetime: null, TimeProvider.System).LoadAsync(
            "null", new LoadContext("docs", isRefresh: false), TestContext.Current.CancellationToken))
            .Status.ShouldBe(LoadStatus.NotFound);
    }

    [Fact]
    public async Task A_file_name_with_a_colon_and_a_backslash_is_loaded_on_Linux()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "only Linux has such names");
        await File.WriteAllTextAsync(
            Path.Combine(_root, "docs", @"a:b\c"), "odd", TestContext.Current.CancellationToken);

        (await LoadAsync(@"a:b\c")).Status.ShouldBe(LoadStatus.Found);
    }

    [Fact]
    public async Task A_key_that_is_not_valid_UTF8_is_not_found() =>
        (await LoadAsync(new CacheKey(new byte[] { 0xFF, 0x00 }))).Status.ShouldBe(LoadStatus.NotFound);

    [Fact]
    public async Task Loading_an_oversized_file_fails_with_the_size_and_the_limit()
    {
        LoadResult result = await LoadAsync("large");

        result.Status.ShouldBe(LoadStatus.Failed);
        result.Message.ShouldBe("The file has 101 bytes, more than the 100 allowed.");
    }

    [Theory]
    [InlineData(1, "text+")]
    [InlineData(int.MaxValue, null)]
    public async Task A_file_that_grows_during_its_read_is_not_returned_in_part(int writes, string? expected)
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows refuses to write a file that is being read.");
        string path = Path.Combine(_root, "docs", "sub", "a b.txt");
        var time = new ObservedTime(() =>
        {
            using var file = new FileStream(path, FileMode.Append, FileAccess.Write, FileShare.ReadWrite);
            if (writes-- > 0) file.WriteByte((byte)'+');
        });

        LoadResult result = await LoadAsync("sub/a b.txt", time);

        result.Status.ShouldBe(expected is null ? LoadStatus.Failed : LoadStatus.Found, result.Message);
        Encoding.UTF8.GetString(result.Bytes.Span).ShouldBe(expected ?? "");
    }

    [Fact]
    public async Task A_file_that_is_replaced_during_every_read_is_returned_whole()
    {
        Assert.SkipWhen(OperatingSystem.IsWindows(), "Windows refuses to replace a file that is being read.");
        string temporary = Path.Combine(_root, "temporary");
        var time = new ObservedTime(() =>
        {
            File.WriteAllText(temporary, "replaced");
            File.Move(temporary, Path.Combine(_root, "docs", "sub", "a b.txt"), overwrite: true);
        });

        LoadResult result = await LoadAsync("sub/a b.txt", time);

        Encoding.UTF8.GetString(result.Bytes.Span).ShouldBe("text");
    }

    private ValueTask<LoadResult> LoadAsync(CacheKey key, TimeProvider? time = null) =>
        new FileLoader(Path.Combine(_root, "docs"), 100, groupLifetime: null, time ?? TimeProvider.System).LoadAsync(
            key, new LoadContext("docs", isRefresh: false), TestContext.Current.CancellationToken);

    /// <summary>Runs an action when the loader reads the clock, between measuring a file and reading it.</summary>
    private sealed class ObservedTime(Action onRead) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow()
        {
            onRead();
            return base.GetUtcNow();
        }
    }
}
