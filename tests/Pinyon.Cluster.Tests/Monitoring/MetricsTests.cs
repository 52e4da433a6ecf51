using System.Diagnostics.Metrics;
using System.Globalization;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using OpenTelemetry.Metrics;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>The metrics of an application. They run alone, since OpenTelemetry listens to the whole process.</summary>
[Collection<OneBrowser>]
public sealed class MetricsTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_scrape_has_the_same_metric_names_and_types_as_OpenTelemetry()
    {
        await using var web = new WebNode(pinyon =>
            pinyon.Services.AddOpenTelemetry().WithMetrics(all => all.AddMeter("Pinyon").AddPrometheusExporter()));
        web.App.MapPrometheusScrapingEndpoint("/theirs");
        await web.StartAsync();
        await web.Group.GetAsync("pine", Cancellation);

        string[] theirs =
            [.. (await web.RequestAsync("theirs")).Text.Split('\n').Where(line => line.Contains("# TYPE pinyon"))];

        theirs.Length.ShouldBeGreaterThan(50);
        theirs.Except(await ScrapeAsync(web)).ShouldBeEmpty();
    }

    [Fact]
    public async Task A_scrape_is_culture_invariant_and_covers_only_its_own_application()
    {
        await using var other = new WebNode();
        await using var web = new WebNode();
        web.App.Use((context, next) =>
        {
            CultureInfo.CurrentCulture = new CultureInfo("") { NumberFormat = { NumberDecimalSeparator = "," } };
            return next(context);
        });
        await web.StartAsync();
        Histogram<double> waits = MeterOf(web).CreateHistogram<double>(
            "pinyon.wait", "s", "Waits.", advice: new() { HistogramBucketBoundaries = [0.5, 2] });
        await web.Group.GetAsync("pine", Cancellation);
        await other.Group.GetAsync("pine", Cancellation);
        waits.Enabled.ShouldBeFalse();
        await ScrapeAsync(web);

        Parallel.For(0, 3003, i => waits.Record(0.5 + (i % 3), new KeyValuePair<string, object?>("a.b", "\"\n\\")));

        string[] lines = await ScrapeAsync(web);
        lines.ShouldContain("""pinyon_reads_total{pinyon_node="web1",pinyon_group="default","""
            + """pinyon_pattern="*",pinyon_result="no_record"} 1""");
        string.Join('\n', lines.Where(line => line.Contains("pinyon_wait_"))).ShouldBe("""
            # HELP pinyon_wait_seconds Waits.
            # TYPE pinyon_wait_seconds histogram
            pinyon_wait_seconds_bucket{a_b="\"\n\\",le="0.5"} 1001
            pinyon_wait_seconds_bucket{a_b="\"\n\\",le="2"} 2002
            pinyon_wait_seconds_bucket{a_b="\"\n\\",le="+Inf"} 3003
            pinyon_wait_seconds_sum{a_b="\"\n\\"} 4504.5
            pinyon_wait_seconds_count{a_b="\"\n\\"} 3003
            """);
    }

    [Fact]
    public async Task The_number_of_series_is_bounded_and_old_series_are_evicted()
    {
        await using var web = new WebNode();
        await web.StartAsync();
        Counter<long> pods = MeterOf(web).CreateCounter<long>("pinyon.pods");
        await PodsAfterAsync();

        (await PodsAfterAsync(Enumerable.Range(0, 3000))).Count().ShouldBe(2000);
        await PodsAfterAsync(7);
        (await PodsAfterAsync(9000)).ShouldBe(["pinyon_pods_total{pod=\"7\"} 2", "pinyon_pods_total{pod=\"9000\"} 1"]);

        async Task<IEnumerable<string>> PodsAfterAsync(params IEnumerable<int> called)
        {
            foreach (int pod in called) pods.Add(1, new KeyValuePair<string, object?>("pod", pod));
            return (await ScrapeAsync(web)).Where(line => line.Contains("{pod=")).Order();
        }
    }

    [Fact]
    public async Task Unread_scrape_responses_are_limited_in_number_and_time_out()
    {
        var time = new VirtualFakeTime();
        await using var web = new WebNode(pinyon => pinyon.Services.AddSingleton<TimeProvider>(time));
        await web.StartAsync();
        Endpoint endpoint = web.App.Services.GetRequiredService<EndpointDataSource>().Endpoints
            .OfType<RouteEndpoint>().Single(each => each.RoutePattern.RawText == "/metrics");
        Pipe[] clients =
            [.. new int[8].Select(_ => new Pipe(new PipeOptions(pauseWriterThreshold: 1, resumeWriterThreshold: 1)))];
        Task[] unread = [.. clients.Select(pipe =>
        {
            var context = new DefaultHttpContext { Response = { Body = pipe.Writer.AsStream() } };
            context.SetEndpoint(endpoint);
            return endpoint.RequestDelegate!(context);
        })];

        (await web.RequestAsync("metrics")).Text.ShouldBe("Too many reports are being sent. Try again.\n");

        time.Advance(TimeSpan.FromSeconds(5));
        await Task.WhenAll(unread).WaitAsync(TimeSpan.FromMinutes(2), TestContext.Current.CancellationToken);
        (await web.RequestAsync("metrics")).Text.ShouldStartWith("# HELP");
    }

    private static Meter MeterOf(WebNode web) => web.App.Services.GetRequiredService<IMeterFactory>().Create("Pinyon");

    private static async Task<string[]> ScrapeAsync(WebNode web) =>
        (await web.RequestAsync("metrics")).Text.Split('\n');

    private sealed class VirtualFakeTime : FakeTimeProvider, IVirtualTime;
}
