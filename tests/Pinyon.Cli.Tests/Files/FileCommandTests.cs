using System.Text;
using System.Text.Json.Nodes;
using Microsoft.Extensions.Time.Testing;

namespace Pinyon.Cli.Tests.Files;

/// <summary>How the commands treat a value that the server caches in slices.</summary>
public sealed class FileCommandTests(FileDeployment web) : IClassFixture<FileDeployment>
{
    private const int FileLength = FileDeployment.FileLength;

    private readonly TestCli _cli = new(web.Server.Address) { Variables = { ["PINYON_GROUP"] = "files" } };

    [Fact]
    public async Task Get_writes_all_bytes_of_a_file()
    {
        CliResult result = await _cli.RunAsync("get", "whole");

        result.ShouldSucceed();
        result.OutputBytes.SequenceEqual(FileDeployment.GetBytes(0, FileLength)).ShouldBeTrue();
    }

    [Theory]
    [InlineData("huge", "5GB")]
    [InlineData("refused", "3MB")]
    public async Task Get_refuses_a_file_for_JSON_and_for_a_terminal(string key, string size)
    {
        CliResult json = await _cli.RunAsync("get", key, "--json");
        _cli.IsTerminal = true;
        CliResult terminal = await _cli.RunAsync("get", key);

        foreach (CliResult result in (CliResult[])[json, terminal])
        {
            result.ShouldFail(ExitCode.Usage, "Redirect");
            result.Error.ShouldContain(size);
        }
    }

    [Fact]
    public async Task Get_fails_if_the_download_breaks_off()
    {
        CliResult result = await _cli.RunAsync("get", "changing");

        result.ExitCode.ShouldBe(ExitCode.Unavailable, result.Error);
        result.Error.ShouldContain("of 3MB");
        result.OutputBytes.Length.ShouldBeLessThan(FileLength);
    }

    [Theory]
    [InlineData(9, 0, "nuts")]
    [InlineData(11, 4, "")]
    public async Task The_timeout_of_get_limits_only_each_pause_of_a_download(int seconds, int exitCode, string output)
    {
        var time = new FakeTimeProvider();
        var cli = new TestCli(_ => new HttpResponseMessage
        {
            Headers = { { "ETag", "\"1\"" }, { "Pinyon-Type", "file" } },
            Content = new StreamContent(new SlowStream("nuts"u8.ToArray(), time, TimeSpan.FromSeconds(seconds))),
        })
        { Time = time };

        CliResult result = await cli.RunAsync("get", "slow", "--timeout", "10s");

        (result.ExitCode, result.Output).ShouldBe(((ExitCode)exitCode, output));
        result.Error.Contains("--timeout").ShouldBe(exitCode != 0);
    }

    [Fact]
    public async Task Warm_loads_each_slice_once()
    {
        _cli.Input = "warmed"u8.ToArray();

        (await _cli.RunAsync("warm")).ShouldSucceed().ShouldStartWith("Cached 1 of 1 key");

        (await _cli.RunAsync("get", "warmed", "--no-load")).OutputBytes.Length.ShouldBe(FileLength);
        web.RequestedBytes["warmed"].ShouldBeInRange(FileLength, FileLength + (64 << 10));
    }

    [Fact]
    public async Task Warm_counts_an_aborted_download_as_a_failure_and_continues()
    {
        _cli.Input = "changing-warmed\nsmall"u8.ToArray();

        JsonNode summary = await WarmWithProblemsAsync(_cli);

        ((int)summary["cached"]!, (int)summary["failed"]!).ShouldBe((1, 1));
        ((string)summary["firstFailure"]!).ShouldStartWith("'changing-warmed': ");
    }

    [Fact]
    public async Task Warm_does_not_download_a_file_that_may_not_be_cached()
    {
        _cli.Input = "private"u8.ToArray();

        ((int)(await WarmWithProblemsAsync(_cli))["uncacheable"]!).ShouldBe(1);

        web.RequestedBytes["private"].ShouldBeLessThan(64 << 10);
    }

    [Theory]
    [InlineData("lost-first", "bytes=-1")]
    [InlineData("lost-later", "bytes=0-99999")]
    public async Task Warm_notices_at_the_end_that_a_slice_is_missing_and_does_not_load_it(string key, string kept)
    {
        using var http = new HttpMessageInvoker(new SocketsHttpHandler { UseProxy = false });
        long? requestedBefore = null;
        var cli = new TestCli(async (request, cancellationToken) =>
        {
            if (request.RequestUri!.Query.Contains("load=false") && requestedBefore is null)
            {
                await KeepOneSliceAsync(key, kept, cancellationToken);
                requestedBefore = web.RequestedBytes[key];
            }

            return await http.SendAsync(request, cancellationToken);
        })
        {
            Variables = { ["PINYON_NODE"] = web.Server.Address, ["PINYON_GROUP"] = "files" },
            Input = Encoding.UTF8.GetBytes(key),
        };

        JsonNode summary = await WarmWithProblemsAsync(cli);

        ((int)summary["cached"]!, (int)summary["dropped"]!).ShouldBe((0, 1));
        requestedBefore.ShouldBe(web.RequestedBytes[key]);
    }

    [Fact]
    public async Task Explain_shows_the_type_and_size_of_a_file()
    {
        await LoadAsync("files/keys/huge", "bytes=0-0", TestContext.Current.CancellationToken);

        string text = (await _cli.RunAsync("explain", "huge")).ShouldSucceed();
        JsonNode json = JsonNode.Parse((await _cli.RunAsync("explain", "huge", "--json")).ShouldSucceed())!;

        text.ShouldMatch(@"Type +file\nSize +5GB\n");
        ((string)json["type"]!, (long)json["length"]!).ShouldBe(("file", 5L << 30));
    }

    [Fact]
    public async Task Scan_lists_a_file_and_a_dump_of_all_groups_is_complete_without_it()
    {
        await using TestServer empty = await TestServer.StartAsync("--groups", "files,dumped");
        _cli.Variables.Remove("PINYON_GROUP");
        (await _cli.RunAsync("get", "file", "--group", "dumped")).ShouldSucceed();
        (await _cli.RunAsync("get", "small", "--group", "dumped")).ShouldSucceed();

        string listed = (await _cli.RunAsync("scan", "--group", "dumped")).ShouldSucceed();
        CliResult dump = await _cli.RunAsync("dump", "-");

        listed.Split('\n', StringSplitOptions.RemoveEmptyEntries).ShouldBe(["file", "small"], ignoreOrder: true);
        dump.ShouldSucceed();
        var loading = new TestCli(empty.Address) { Input = dump.OutputBytes };
        (await loading.RunAsync("load", "-")).ShouldSucceed();
        (await loading.RunAsync("scan", "--group", "dumped")).ShouldSucceed().ShouldBe("small\n");
    }

    private static async Task<JsonNode> WarmWithProblemsAsync(TestCli cli)
    {
        CliResult result = await cli.RunAsync("warm", "--json", "--concurrency", "1");
        result.ExitCode.ShouldBe(ExitCode.ProblemsFound, result.Error);
        return JsonNode.Parse(result.Output)!;
    }

    private async Task KeepOneSliceAsync(string key, string range, CancellationToken cancellationToken)
    {
        using HttpResponseMessage removal =
            await web.Server.Http.DeleteAsync($"/v1/groups/files/keys/{key}", cancellationToken);
        removal.EnsureSuccessStatusCode();
        await LoadAsync($"files/keys/{key}", range, cancellationToken);
    }

    private async Task LoadAsync(string path, string range, CancellationToken cancellationToken)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, $"/v1/groups/{path}");
        request.Headers.Add("Range", range);
        using HttpResponseMessage response = await web.Server.Http.SendAsync(request, cancellationToken);
        response.EnsureSuccessStatusCode();
    }

    /// <summary>Lets a pause pass before each of its bytes.</summary>
    private sealed class SlowStream(byte[] bytes, FakeTimeProvider time, TimeSpan pause) : MemoryStream(bytes)
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
        {
            time.Advance(pause);
            return base.ReadAsync(buffer[..1], cancellationToken);
        }
    }
}
