using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Pinyon.TestKit;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>Checks the files in deploy/monitoring against the scrape of a real node, and with promtool.</summary>
[Trait("Program", "native")]
public sealed class PrometheusTests(ThreeNodes nodes) : IClassFixture<ThreeNodes>
{
    [Theory]
    [InlineData("alerts.yaml")]
    [InlineData("grafana.json")]
    public async Task Every_queried_metric_and_label_appears_in_a_real_scrape(string file)
    {
        string scrape = await ScrapeAsync();
        string[] names = All(TextOf(file), @"pinyon_\w+");

        names.Length.ShouldBeGreaterThan(10);
        names.Except(All(scrape, @"pinyon_\w+(?=[{=])")).ShouldBeEmpty();
        foreach (string selector in All(TextOf(file).Replace("\\", ""), @"pinyon_\w+\{[^}]*"))
        {
            string[] series = All(scrape, $@"{selector.Split('{')[0]}\{{.*");
            string[] labels = All(selector, """pinyon_\w+=("\w+")?""");
            series.ShouldContain(line => labels.All(line.Contains), selector);
        }
    }

    [Fact]
    public void The_failed_requests_alert_uses_only_existing_result_labels() =>
        All(TextOf("alerts.yaml"), @"(?<=""failed\|)[\w|]+").Single().Split('|')
            .ShouldBeSubsetOf(Enum.GetNames<CacheFailure>().Select(JsonNamingPolicy.SnakeCaseLower.ConvertName));

    [Fact]
    [Trait("Tier", "full")]
    public Task The_alert_rules_pass_their_promtool_test_cases() => Tool.RunAsync(
        "promtool", "test", "rules", $"{RunScript.Root}/tests/Pinyon.Cluster.Tests/Monitoring/alert-cases.yaml");

    [Fact]
    [Trait("Tier", "full")]
    public async Task Promtool_finds_no_errors_in_a_scrape() => await CheckAsync(await ScrapeAsync(), "metrics <");

    [Fact]
    [Trait("Tier", "full")]
    public Task Promtool_accepts_the_query_of_every_Grafana_panel()
    {
        var rules = JsonNode.Parse(TextOf("grafana.json").Replace("$__rate_interval", "1m"))!["panels"]!.AsArray()
            .SelectMany(panel => panel!["targets"]!.AsArray())
            .Select((target, i) => new { record = $"query{i}", expr = (string)target!["expr"]! });

        return CheckAsync(JsonSerializer.Serialize(new { groups = new[] { new { name = "all", rules } } }), "rules");
    }

    private static async Task CheckAsync(string text, string kind)
    {
        string file = Path.GetTempFileName();
        try
        {
            await File.WriteAllTextAsync(file, text, TestContext.Current.CancellationToken);
            await Tool.RunAsync("sh", "-c", $"\"$0\" check {kind} \"$1\"", Tier.RequireProgram("promtool"), file);
        }
        finally
        {
            File.Delete(file);
        }
    }

    private async Task<string> ScrapeAsync()
    {
        LocalCluster cluster = nodes.Cluster;
        await cluster.GetAsync(cluster.Nodes[0], "metrics");
        for (int i = 0; i < 20; i++) await cluster.GetAsync(cluster.Nodes[0], $"key{i}");
        HttpResponseMessage answer = await cluster.GetAsync(cluster.Nodes[0], "metrics");
        return await answer.Content.ReadAsStringAsync(TestContext.Current.CancellationToken);
    }

    private static string TextOf(string file) => File.ReadAllText($"{RunScript.Root}/deploy/monitoring/{file}");

    private static string[] All(string text, string pattern) =>
        [.. Regex.Matches(text, pattern, RegexOptions.None, TimeSpan.FromMinutes(1)).Select(match => match.Value)];
}
