using System.Collections.Concurrent;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;
using Microsoft.Net.Http.Headers;
using Pinyon.TestKit.Processes;

namespace Pinyon.Cli.Tests.Files;

/// <summary>How the commands treat a value that the server caches in slices.</summary>
public sealed class FileCommandTests : IClassFixture<FileDeployment>
{
    private const long HugeLength = 5L << 30;

    /// <summary>A file with several slices and a partial one.</summary>
    private static readonly VerifiedFile Image = new((3 << 20) + 1);

    private readonly FileDeployment _web;
    private readonly TestCli _cli;
    private readonly string _key = $"{Guid.NewGuid()}.iso";

    /// <summary>The ranges of this test's file that the server has requested.</summary>
    private readonly ConcurrentQueue<RangeItemHeaderValue> _ranges = new();

    private bool _isPrivate;

    /// <summary>The position from which this test's file has another ETag.</summary>
    private long _changePosition = long.MaxValue;

    public FileCommandTests(FileDeployment web)
    {
        _web = web;
        _cli = new TestCli(web.Server.Address)
        {
            Variables = { ["PINYON_GROUP"] = "files" },
            Input = Encoding.UTF8.GetBytes(_key),
        };
        web.Origin.Files[_key] = Image;
        web.Origin.Files["small"] = new VerifiedFile(Length: 3);
        web.Origin.BeforeBody = PrepareResponseAsync;
    }

    private long RequestedBytes => _ranges.Sum(range => range.To!.Value + 1 - range.From!.Value);

    [Fact]
    public async Task Get_writes_all_bytes_of_a_file()
    {
        CliResult result = await _cli.RunAsync("get", _key);

        result.ShouldSucceed();
        result.OutputBytes.SequenceEqual(Image.ReadAll()).ShouldBeTrue();
    }

    [Theory]
    [InlineData(HugeLength, "5GB")]
    [InlineData(3L << 20, "3MB")]
    public async Task Get_refuses_a_file_for_JSON_and_for_a_terminal(long length, string size)
    {
        _web.Origin.Files[_key] = new VerifiedFile(length);

        CliResult json = await _cli.RunAsync("get", _key, "--json");
        _cli.IsTerminal = true;
        CliResult terminal = await _cli.RunAsync("get", _key);

        foreach (CliResult result in (CliResult[])[json, terminal])
        {
            result.ShouldFail(ExitCode.Usage, "Redirect");
            result.Error.ShouldContain(size);
        }
    }

    [Fact]
    public async Task Get_fails_if_the_download_breaks_off()
    {
        _changePosition = 2 << 20;

        CliResult result = await _cli.RunAsync("get", _key);

        result.ExitCode.ShouldBe(ExitCode.Unavailable, result.Error);
        result.Error.ShouldContain("of 3MB");
        result.OutputBytes.LongLength.ShouldBeLessThanOrEqualTo(_changePosition);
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
        (await _cli.RunAsync("warm")).ShouldSucceed().ShouldStartWith("Cached 1 of 1 key");

        (await _cli.RunAsync("get", _key, "--no-load")).OutputBytes.LongLength.ShouldBe(Image.Length);
        RequestedBytes.ShouldBeInRange(Image.Length, Image.Length + (64 << 10));
    }

    [Fact]
    public async Task Warm_counts_an_aborted_download_as_a_failure_and_continues()
    {
        _changePosition = 2 << 20;
        _cli.Input = Encoding.UTF8.GetBytes($"{_key}\nsmall");

        JsonNode summary = await WarmWithProblemsAsync(_cli);

        ((int)summary["cached"]!, (int)summary["failed"]!).ShouldBe((1, 1));
        ((string)summary["firstFailure"]!).ShouldStartWith($"'{_key}': ");
    }

    [Fact]
    public async Task Warm_does_not_download_a_file_that_may_not_be_cached()
    {
        _isPrivate = true;

        ((int)(await WarmWithProblemsAsync(_cli))["uncacheable"]!).ShouldBe(1);

        RequestedBytes.ShouldBeLessThan(64 << 10);
    }

    [Theory]
    [InlineData("bytes=-1")]
    [InlineData("bytes=0-99999")]
    public async Task Warm_notices_at_the_end_that_a_slice_is_missing_and_does_not_load_it(string kept)
    {
        using var http = new HttpMessageInvoker(new SocketsHttpHandler { UseProxy = false });
        long? requestedBefore = null;
        var cli = new TestCli(async (request, cancellationToken) =>
        {
            if (request.RequestUri!.Query.Contains("load=false") && requestedBefore is null)
            {
                await KeepOneSliceAsync(kept, cancellationToken);
                requestedBefore = RequestedBytes;
            }

            return await http.SendAsync(request, cancellationToken);
        })
        {
            Variables = { ["PINYON_NODE"] = _web.Server.Address, ["PINYON_GROUP"] = "files" },
            Input = _cli.Input,
        };

        JsonNode summary = await WarmWithProblemsAsync(cli);

        ((int)summary["cached"]!, (int)summary["dropped"]!).ShouldBe((0, 1));
        requestedBefore.ShouldBe(RequestedBytes);
    }

    [Fact]
    public async Task Explain_shows_the_type_and_size_of_a_file()
    {
        _web.Origin.Files[_key] = new VerifiedFile(HugeLength);
        await LoadAsync("bytes=0-0", TestContext.Current.CancellationToken);

        string text = (await _cli.RunAsync("explain", _key)).ShouldSucceed();
        JsonNode json = JsonNode.Parse((await _cli.RunAsync("explain", _key, "--json")).ShouldSucceed())!;

        text.ShouldMatch(@"Type +file\nSize +5GB\n");
        ((string)json["type"]!, (long)json["length"]!).ShouldBe(("file", HugeLength));
    }

    [Fact]
    public async Task Scan_lists_a_file_and_a_dump_of_all_groups_is_complete_without_it()
    {
        await using TestServer empty = await TestServer.StartAsync("--groups", "files,dumped");
        _cli.Variables.Remove("PINYON_GROUP");
        (await _cli.RunAsync("get", _key, "--group", "dumped")).ShouldSucceed();
        (await _cli.RunAsync("get", "small", "--group", "dumped")).ShouldSucceed();

        string listed = (await _cli.RunAsync("scan", "--group", "dumped")).ShouldSucceed();
        CliResult dump = await _cli.RunAsync("dump", "-");

        listed.Split('\n', StringSplitOptions.RemoveEmptyEntries).ShouldBe([_key, "small"], ignoreOrder: true);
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

    private Task PrepareResponseAsync(HttpContext context)
    {
        if (context.Request.Path != $"/{_key}") return Task.CompletedTask;
        if (_isPrivate) context.Response.Headers.CacheControl = "private";
        if (context.Request.GetTypedHeaders().Range?.Ranges.Single() is { } range)
        {
            _ranges.Enqueue(range);
            if (range.From >= _changePosition) context.Response.Headers.ETag = "\"changed\"";
        }

        return Task.CompletedTask;
    }

    private async Task KeepOneSliceAsync(string range, CancellationToken cancellationToken)
    {
        using HttpResponseMessage removal =
            await _web.Server.Http.DeleteAsync($"/v1/groups/files/keys/{_key}", cancellationToken);
        removal.EnsureSuccessStatusCode();
        await LoadAsync(range, cancellationToken);
    }

    private async Task LoadAsync(string range, CancellationToken cancellationToken)
    {
        using var request = new HttpRequestMessage(HttpMethod.Get, $"/v1/groups/files/keys/{_key}");
        request.Headers.Add("Range", range);
        using HttpResponseMessage response = await _web.Server.Http.SendAsync(request, cancellationToken);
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
