using System.Text.Json;
using Pinyon.Server.Rest.Contracts;
using Pinyon.TestKit;
using static Pinyon.Cli.Tests.SampleCluster;

namespace Pinyon.Cli.Tests.Top;

public sealed class TopCommandTests
{
    private const string RestoreTerminal = "\e[?25h\e[?1049l";

    private readonly SteppedTime _time = new();

    [Fact]
    public async Task Top_excludes_restarted_and_missing_members_from_its_rates()
    {
        ClusterInfo restarted = AfterSeconds(4)
            .WithReport(2, node => node with { RunId = "2" })
            .WithGroup(2, group => group with { Statistics = NoTraffic })
            .WithoutReport(3);
        ClusterInfo reset = AfterSeconds(6).WithGroup(1, group => group with { Statistics = NoTraffic });

        CliResult result = await RunAsync([Healthy(), AfterSeconds(2), restarted, reset], "--json");

        JsonElement[] totals = [.. result.ShouldSucceed().TrimEnd().Split('\n')
            .Select(line => JsonElement.Parse(line).GetProperty("total"))];
        totals.Select(total => total.GetProperty("readsPerSecond").GetDouble()).ShouldBe([300, 100, 0]);
        totals[0].GetProperty("hitRatio").GetDouble().ShouldBe(0.75);
    }

    [Fact]
    public async Task Piped_output_has_plain_tables_with_merged_and_escaped_hot_keys()
    {
        ClusterInfo cluster = AfterSeconds(1)
            .WithGroup(0, group => group with { HotKeys = [Hot("user:id:7", 100)] })
            .WithGroup(3, group => group with { HotKeys = [Hot("\e[31m[b]", 150)] });

        string output = (await RunAsync([Healthy(), cluster])).ShouldSucceed();

        output[output.IndexOf('\n')..].ShouldBe("""


            MEMBER   STATE  READS/S   HITS  WRITES/S  LOADS/S  EVICTIONS/S  ENTRIES     MEMORY
            (total)  -          300  75.0%         0        0            0    3,000  3MB/768MB
            node1    ready      100  75.0%         0        0            0    1,000  1MB/256MB
            node2    ready      100  75.0%         0        0            0    1,000  1MB/256MB
            node3    ready      100  75.0%         0        0            0    1,000  1MB/256MB

            READS/S  GROUP    HOT KEY
                200  default  user:id:7
                150  default  \x1b[31m[b]


            """);
    }

    [Fact]
    public async Task Top_warns_and_continues_while_the_node_is_unreachable()
    {
        CliResult result = await RunAsync([Healthy(), null, AfterSeconds(2)], "--json");

        result.ShouldSucceed().ShouldContain("\"total\":{\"readsPerSecond\":300,");
        result.Error.ShouldStartWith("pinyon: ");
        (await RunAsync([Healthy(), null])).ExitCode.ShouldBe(ExitCode.Unavailable);
    }

    [Theory]
    [InlineData("--group=other", "No member has a group 'other'")]
    [InlineData("--count=0", "--count is '0'")]
    [InlineData("--interval=1ms", "at least 100ms")]
    public async Task Top_reports_an_invalid_argument_as_a_usage_error(string argument, string error) =>
        (await new TestCli(_ => Healthy().ToResponse()).RunAsync("top", argument)).ShouldFail(ExitCode.Usage, error);

    [Fact]
    public async Task Top_adapts_to_the_terminal_size_and_restores_the_screen_after_Ctrl_C()
    {
        ClusterInfo cluster = Healthy(members: 40).WithGroup(1, group => group with { HotKeys = [Hot("pine", 5)] });
        var cli = new TestCli(_ => cluster.ToResponse()) { IsTerminal = true, Height = 60 };
        using var interruption = new CancellationTokenSource();
        Task<CliResult> run = cli.RunInterruptiblyAsync(["top", "--interval", "1h"], interruption.Token);
        await Wait.UntilAsync(() => cli.OutputSoFar.Contains("\e[60;1H", StringComparison.Ordinal));

        cli.Height = 12;
        await Wait.UntilAsync(() => cli.OutputSoFar.Contains(" more", StringComparison.Ordinal));
        interruption.Cancel();

        CliResult result = await run;
        result.ExitCode.ShouldBe(ExitCode.Interrupted);
        result.Output.ShouldEndWith(RestoreTerminal);
        string lastFrame = result.Output[result.Output.LastIndexOf("\e[1;1H", StringComparison.Ordinal)..];
        lastFrame.ShouldContain("pine");
        lastFrame.ShouldNotContain("\e[13;1H");
        lastFrame.ShouldNotContain("\n");
    }

    [Fact]
    public async Task Top_restores_the_terminal_and_fails_when_its_token_is_revoked()
    {
        int requests = 0;
        var cli = new TestCli(_ => ++requests == 1 ? Healthy().ToResponse() : TestCli.Problem(401, "unauthenticated"))
        {
            IsTerminal = true,
        };

        CliResult result = await cli.RunAsync("top", "--interval", "100ms");

        result.ExitCode.ShouldBe(ExitCode.Denied);
        result.Output.ShouldEndWith(RestoreTerminal);
    }

    private static HotKeyInfo Hot(string key, double rate) =>
        new() { Key = key, ReadsPerSecond = rate, Truncated = false };

    /// <summary>Returns the cluster after each member has served 100 reads per second, of which 75 were hits.</summary>
    private static ClusterInfo AfterSeconds(int seconds) => Healthy()
        .WithReport(0, node => node with { UptimeMs = node.UptimeMs + (seconds * 1_000) })
        .WithGroup(0, each => each with { Statistics = NoTraffic with { Reads = seconds * 100, Hits = seconds * 75 } });

    /// <summary>Runs the command against a node that sends the given responses. Null is a failed connection.</summary>
    private async Task<CliResult> RunAsync(ClusterInfo?[] responses, params string[] options)
    {
        var remaining = new Queue<ClusterInfo?>(responses);
        var cli = new TestCli(_ => remaining.Dequeue()?.ToResponse() ?? throw new HttpRequestException("refused"))
        {
            Time = _time,
        };
        Task<CliResult> run = cli.RunAsync(["top", "--count", $"{responses.Length - 1}", .. options]);
        for (int i = 1; i < responses.Length; i++) await _time.PassAsync(1);
        return await run;
    }
}
