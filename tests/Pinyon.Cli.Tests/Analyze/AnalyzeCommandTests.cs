using System.Text.Json;
using Pinyon.Reports;

namespace Pinyon.Cli.Tests.Analyze;

public sealed class AnalyzeCommandTests
{
    private const string Traffic = """
        {"reads":2000000,"hits":1000000,"loads":90000,"avoidedLoads":1910000,"savedLoadMs":3820000,"estimated":true,
         "misses":{"expired":600000,"evicted":200000,"deleted":100000,"invalidated":60000,"noRecord":40000}}
        """;

    private const string Report = $$"""
        {"windowSeconds":80,"historySeconds":305,"members":2,"missingMembers":["node3"],
         "dotnetClients":4,"missingDotnetClients":1,"traffic":{{Traffic}},
         "findings":[{"code":"stale_values","group":"shop","message":"Prices are old.","nextStep":"Remove them."}],
         "requestLatency":{"count":9,"p50Ms":0.25,"p99Ms":1500},"loadLatency":{"count":9,"p50Ms":2,"p99Ms":40},
         "groups":[{"name":"shop","traffic":{{Traffic}},"memoryEstimated":true,"scannedPercent":40,"audited":true,
           "patterns":[{"pattern":"product:*:price","entries":50000,"bytes":5242880,"neverReadRatio":0.25,
             "traffic":{{Traffic}},"loadMs":2,"audits":120,"staleAudits":3}],
           "missedKeys":[{"key":"product:0:price","misses":900,"cause":"no_record","absentSeconds":12}],
           "largestKeys":[{"key":"product:7:price","bytes":2048}]}],
         "clients":[{"name":"web","protocol":"redis","requests":7000,"bytesReceived":1024,"bytesSent":4096}]}
        """;

    [Fact]
    public async Task Analyze_prints_findings_first_and_marks_estimates_in_80_columns()
    {
        CliResult result = await RunInTerminalAsync(Report);

        result.ExitCode.ShouldBe(ExitCode.ProblemsFound, result.Error);
        result.Output.ShouldBe("""
            1 finding:

            * stale_values in group shop
              Prices are old.
              Next: Remove them.

            == Last 1m 20s on 2 members and 4 .NET clients
            Missing   node3 and 1 .NET client did not reply, so the numbers are incomplete
            Traffic   ~2.0M reads, ~50.0% hits
            Misses    ~30.0% expired, ~10.0% evicted, ~5.0% deleted, ~3.0% invalidated,
                      ~2.0% no record
            History   reaches back 5m 5s; older removals have no record
            Loads     ~90k run, ~1.9M avoided, which saved ~1h 3m
            Latency   requests that waited: median ~0.25ms, p99 ~1.5s
                      loads: median ~2ms, p99 ~40ms

            == Group shop: ~2.0M reads, ~50.0% hits
            Audit     3 stale values in 120 audited hits
            Scan      40% done, so large keys may be missing; repeat in a minute

            PATTERN          READS    HITS  EXPIRED  EVICTED  DELETED  INVAL.  NO RECORD
            product:*:price  ~2.0M  ~50.0%   ~30.0%   ~10.0%    ~5.0%   ~3.0%      ~2.0%

            PATTERN          ENTRIES  MEMORY  NEVER READ  PER LOAD   SAVED  STALE
            product:*:price     ~50k    ~5MB        ~25%       2ms  ~1h 3m  3/120

            MISSES  CAUSE      ABSENT  MOST MISSED KEY
              ~900  no record     12s  product:0:price

            SIZE  LARGEST KEY
             2KB  product:7:price

            CLIENT  PROTOCOL  REQUESTS  BYTES IN  BYTES OUT
            web     redis        7,000       1KB        4KB

            ~ marks an estimate. See 1 finding above.

            """);
    }

    [Fact]
    public async Task Analyze_escapes_control_characters_in_every_text_field()
    {
        string hostile = Report
            .Replace(":\"", ":\"\\u001b[2J\\nforged", StringComparison.Ordinal)
            .Replace("node3", "\\u001b[red]", StringComparison.Ordinal);

        string output = (await RunInTerminalAsync(hostile)).Output;

        output.ShouldContain(@"\x1b[2J\x0aforgedweb");
        output.ShouldContain(@"\x1b[red]");
        output.ShouldNotContain('\e');
        output.Split('\n').ShouldAllBe(line => line.Length <= 80);
    }

    [Fact]
    public async Task Analyze_covers_all_groups_unless_one_is_selected()
    {
        await using TestServer server = await TestServer.StartAsync("--groups", "default,other");
        var cli = new TestCli(server.Address);
        (await cli.RunAsync("analyze", "--group", "other")).ShouldSucceed().ShouldContain("no reads");
        await cli.RunAsync("set", "user:1", "Ann");
        await cli.RunAsync("get", "user:1");
        await cli.RunAsync("get", "cart:1", "--group", "other");

        string all = (await cli.RunAsync("analyze")).ShouldSucceed();
        string json = (await cli.RunAsync("analyze", "--group", "other", "--json")).ShouldSucceed();

        all.ShouldStartWith("No findings.\n");
        all.ShouldContain("Traffic   2 reads, 50.0% hits\n");
        all.ShouldContain("Audit     off;");
        JsonSerializer.Deserialize(json, AnalysisJsonContext.Default.AnalysisReport)!
            .Groups.ShouldHaveSingleItem().Patterns.ShouldHaveSingleItem().Pattern.ShouldBe("cart:*");
        (await cli.RunAsync("analyze", "--group", "absent")).ShouldFail(ExitCode.Usage, "'absent'");
    }

    [Fact]
    public async Task Analyze_quotes_keys_and_patterns_that_begin_or_end_with_a_space()
    {
        string report = Report.Replace(":price", ":price ").Replace("product:7", " product:7");

        string output = (await RunInTerminalAsync(report)).Output;

        output.ShouldContain("\"product:*:price \"");
        output.ShouldContain("\"product:0:price \"");
        output.ShouldContain("\" product:7:price \"");
    }

    private static Task<CliResult> RunInTerminalAsync(string report) =>
        new TestCli(_ => TestCli.Json(report)) { IsTerminal = true, Variables = { ["TERM"] = "dumb" } }
            .RunAsync("analyze");
}
