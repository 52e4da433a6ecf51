using System.Collections.Concurrent;
using System.Text;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Cli.Warm;

namespace Pinyon.Cli.Tests.Warm;

/// <summary>Warms a real server from a real web server, whose response depends on the beginning of the key.</summary>
public sealed class WarmCommandTests(WarmCommandTests.Deployment web) : IClassFixture<WarmCommandTests.Deployment>
{
    private readonly TestCli _cli = new(web.Server.Address) { Variables = { ["PINYON_GROUP"] = "web" } };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Warmed_keys_are_loaded_once_and_then_served_from_the_cache()
    {
        _cli.Input = "a\nb\nempty\nmissing\na\n"u8.ToArray();

        CliResult result = await _cli.RunAsync("warm");

        result.ShouldSucceed().Trim().ShouldBe("Cached 4 of 5 keys: 1 not found, 0 not cacheable, 0 failed.");
        result.Error.ShouldContain("'missing'");
        (await _cli.RunAsync("get", "a")).ShouldSucceed().ShouldBe("value");
        (web.Requests["a"], web.Requests["b"]).ShouldBe((1, 1));
    }

    [Fact]
    public async Task Keys_that_fail_or_may_not_be_cached_are_counted_and_not_repeated()
    {
        _cli.Input = "c\nrevalidated\nforbidden\nprivate\nexpired"u8.ToArray();

        CliResult result = await _cli.RunAsync("warm", "-", "--json");

        result.ExitCode.ShouldBe(ExitCode.ProblemsFound, result.Error);
        JsonNode summary = JsonNode.Parse(result.Output)!;
        ((int)summary["cached"]!, (int)summary["uncacheable"]!, (int)summary["failed"]!).ShouldBe((2, 2, 1));
        ((string)summary["firstFailure"]!).ShouldContain("403 Forbidden");
        web.Requests["forbidden"].ShouldBe(1);
    }

    [Fact]
    public async Task Keys_that_were_evicted_meanwhile_do_not_count_as_cached_and_are_not_loaded_again()
    {
        string[] keys = [.. Enumerable.Range(0, 60).Select(i => $"many{i}")];
        _cli.Input = Encoding.UTF8.GetBytes(string.Join('\n', keys));

        CliResult result = await _cli.RunAsync("warm", "--group", "small", "--json");

        result.ExitCode.ShouldBe(ExitCode.ProblemsFound, result.Error);
        string listed = (await _cli.RunAsync("scan", "--group", "small")).ShouldSucceed();
        int remaining = listed.Split('\n', StringSplitOptions.RemoveEmptyEntries).Length;
        JsonNode summary = JsonNode.Parse(result.Output)!;
        ((int)summary["cached"]!, (int)summary["dropped"]!).ShouldBe((remaining, 60 - remaining));
        keys.ShouldAllBe(key => web.Requests[key] == 1);
    }

    [Theory]
    [Trait("Tier", "integration")]
    [InlineData(503, "not_joined", 0, "Cached 2 of 2")]
    [InlineData(502, "invalid_reply", 7, "Cached 1 of 2")]
    [InlineData(401, "unauthenticated", 5, "not verified")]
    public async Task A_failed_verification_is_repeated_or_reported(int status, string code, int exit, string text)
    {
        using var http = new HttpClient();
        int verifications = 0;
        var cli = new TestCli(async (request, cancellationToken) =>
        {
            bool fails = request.RequestUri!.Query.Contains("load=false") && ++verifications == 1;
            return fails ? TestCli.Problem(status, code) : await http.GetAsync(request.RequestUri, cancellationToken);
        })
        {
            Variables = { ["PINYON_NODE"] = web.Server.Address },
            Input = "verified1\nverified2"u8.ToArray(),
        };

        CliResult result = await cli.RunAsync("warm", "--group", "web", "--concurrency", "1");

        result.ExitCode.ShouldBe((ExitCode)exit, result.Error);
        (result.Output + result.Error).ShouldContain(text);
    }

    [Fact]
    public async Task Warm_doctor_and_analyze_name_the_level_for_a_group_that_stores_nothing()
    {
        _cli.Input = "private\nprivate\nprivate"u8.ToArray();
        _cli.Variables["PINYON_GROUP"] = "rails";

        foreach (string command in (string[])["warm", "doctor", "analyze"])
        {
            CliResult result = await _cli.RunAsync(command, "--json");

            result.ExitCode.ShouldBe(ExitCode.ProblemsFound, command);
            (result.Output + result.Error).ShouldContain("override-cache-headers=private", Case.Sensitive, command);
        }
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_key_that_the_origin_is_too_busy_for_is_repeated()
    {
        _cli.Input = "busy-once"u8.ToArray();

        (await _cli.RunAsync("warm")).ShouldSucceed().ShouldStartWith("Cached 1 of 1 key");
        web.Requests["busy-once"].ShouldBe(2);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task The_command_stops_if_the_origin_stays_busy_for_the_timeout()
    {
        _cli.Input = Encoding.UTF8.GetBytes(string.Concat(Enumerable.Range(0, 100).Select(i => $"busy-always{i}\n")));

        CliResult result = await _cli.RunAsync("warm", "--timeout", "3s", "--concurrency", "1");

        result.ExitCode.ShouldBe(ExitCode.Unavailable, result.Error);
        web.Requests.Keys.ShouldNotContain("busy-always5");
    }

    [Fact]
    public async Task A_group_without_an_origin_or_a_missing_list_is_a_usage_error()
    {
        (await _cli.RunAsync("warm", "--group", "default")).ShouldFail(ExitCode.Usage, "has no origin");
        (await _cli.RunAsync("warm", "no-such-list")).ShouldFail(ExitCode.Usage, "There is no file");
        (await _cli.RunAsync("warm", "--rate", "0")).ShouldFail(ExitCode.Usage, "--rate");
    }

    [Theory]
    [InlineData("utf-8", "\n")]
    [InlineData("utf-8", "\r")]
    [InlineData("utf-16", "\r\n")]
    [InlineData("utf-16BE", "\n")]
    public void A_list_is_read_as_editors_and_spreadsheets_save_it(string encodingName, string newLine)
    {
        string[] lines = ["# Our keys", "Zürich ", "", "\t#fff", "\"a,\"\"b\"\"\"", @"\x20x\x0Ay", "  ", "a\"b"];
        var encoding = Encoding.GetEncoding(encodingName);
        using var list = new MemoryStream([.. encoding.Preamble, .. encoding.GetBytes(string.Join(newLine, lines))]);

        KeyListReader.Read("keys.txt", list).Select(key => Encoding.UTF8.GetString(key))
            .ShouldBe(["Zürich", "#fff", "a,\"b\"", " x\ny", "a\"b"]);
    }

    [Theory]
    [InlineData("Zürich", "is not UTF-8")]
    [InlineData("7\tpine", "has several columns")]
    public async Task A_line_that_is_no_key_is_named_before_anything_is_loaded(string line, string problem)
    {
        _cli.Input = Encoding.Latin1.GetBytes($"never\n{line}\n");

        (await _cli.RunAsync("warm")).ShouldFail(ExitCode.Usage, $"Line 2 of the input {problem}");
        web.Requests.Keys.ShouldNotContain("never");
    }

    [Fact]
    public void The_pace_follows_the_rate_and_slows_down_while_the_origin_is_overloaded()
    {
        var time = new FakeTimeProvider();
        var pacer = new WarmPacer(TimeSpan.FromMilliseconds(20), time);

        MeasureInterval().ShouldBe(20);
        for (int i = 0; i < 5; i++) pacer.RecordFailure(isOverload: true);
        MeasureInterval().ShouldBe(160);
        for (int i = 0; i < 50; i++) pacer.RecordSuccess();
        MeasureInterval().ShouldBe(20);

        int MeasureInterval()
        {
            time.Advance(TimeSpan.FromMinutes(1));
            pacer.WaitAsync(Cancellation).IsCompleted.ShouldBeTrue();
            Task second = pacer.WaitAsync(Cancellation);
            int milliseconds = 0;
            for (; !second.IsCompleted; milliseconds++) time.Advance(TimeSpan.FromMilliseconds(1));
            return milliseconds;
        }
    }

    public sealed class Deployment : IAsyncLifetime
    {
        private WebApplication _origin = null!;

        internal TestServer Server { get; private set; } = null!;

        internal ConcurrentDictionary<string, int> Requests { get; } = new(StringComparer.Ordinal);

        public async ValueTask InitializeAsync()
        {
            WebApplicationBuilder builder = WebApplication.CreateSlimBuilder();
            builder.WebHost.UseUrls("http://127.0.0.1:0");
            builder.Logging.ClearProviders();
            _origin = builder.Build();
            _origin.Run(RespondAsync);
            await _origin.StartAsync(Cancellation);
            string url = $"{_origin.Urls.Single()}/{{key}}";
            Server = await TestServer.StartAsync(
                "--groups", $"web={url};ttl=1h,small={url};max-entries=20,rails={url}");
        }

        public async ValueTask DisposeAsync()
        {
            await Server.DisposeAsync();
            await _origin.DisposeAsync();
        }

        private Task RespondAsync(HttpContext context)
        {
            string key = context.Request.Path.Value![1..];
            int count = Requests.AddOrUpdate(key, 1, (_, before) => before + 1);
            context.Response.Headers.CacheControl = key switch
            {
                "expired" => "max-age=0",
                "revalidated" => "max-age=0, stale-while-revalidate=600",
                "private" => "private",
                _ => "public",
            };
            context.Response.Headers.ETag = "\"1\"";
            context.Response.StatusCode = key switch
            {
                "empty" => 204,
                "missing" => 404,
                "forbidden" => 403,
                "busy-once" when count == 1 => 429,
                _ => key.StartsWith("busy-always", StringComparison.Ordinal) ? 503 : 200,
            };
            return context.Response.StatusCode == 200
                ? context.Response.WriteAsync("value", context.RequestAborted)
                : Task.CompletedTask;
        }
    }
}
