using System.Collections.Concurrent;
using System.Net;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Pinyon.Cluster.Tests.Monitoring;

/// <summary>Tests the telemetry that two processes export to a collector, one over HTTP and one over gRPC.</summary>
[Trait("Program", "native")]
[Collection<OneBrowser>]
public sealed class OtlpTests
{
    private const string Trace = "0123456789abcdef0123456789abcdef";
    private const string ClientSpan = "00000000000000c1";

    private readonly ConcurrentQueue<(string Path, ByteString Body)> _exports = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_request_across_two_nodes_exports_one_trace_plus_metrics_and_logs()
    {
        (int http, int grpc) = (Ports.Next(), Ports.Next());
        await using WebApplication collector = await CollectAsync(http, grpc);
        await using var cluster = LocalCluster.WithFreePorts(2);
        (ServerNode first, ServerNode second) = (cluster.Nodes[0], cluster.Nodes[1]);
        first.Variables = second.Variables =
        [
            "OTEL_EXPORTER_OTLP_TIMEOUT=120000", "OTEL_METRIC_EXPORT_INTERVAL=2000",
            "http_proxy=http://127.0.0.1:9", "no_proxy=other.example",
        ];
        await first.StartAsync("--otlp", $"http://127.0.0.1:{http}", "--trace-sample-ratio", "0");
        await second.StartAsync("--join", first.Peer,
            "--otlp", $"http://127.0.0.1:{grpc}", "--otlp-protocol", "grpc", "--trace-sample-ratio", "1");
        await cluster.SeesAsync(first, 2);
        using var client = new HttpClient { BaseAddress = first.Http };
        int key = 0;
        while (!(await client.GetStringAsync($"v1/groups/default/explain/secret{key}", Cancellation))
            .Contains(":\"node2"))
        {
            key++;
        }

        await client.GetAsync($"secret{key}", Cancellation);
        client.DefaultRequestHeaders.Add("traceparent", $"00-{Trace}-{ClientSpan}-01");
        await client.GetAsync($"secret{key}", Cancellation);
        await UntilAsync(() => Below(ClientSpan), "node2 load default");
        await UntilAsync(() => NodesThatSent("metrics", "pinyon.reads"), "node1, node2");
        await UntilAsync(() => NodesThatSent("logs", " is ready"), "node1, node2");
        await StopAsync(second);
        await StopAsync(first);

        // A span has its trace in field 1, its id in 2, its parent in 4 and its name in 5.
        Sent("trace").Select(span => Hex(span.Item, 1)).Distinct().ShouldBe([Trace]);
        Below(ClientSpan).ShouldBe(["node1 GET /", "node1 get default", "node1 load at node2", "node2 load default"]);
        _exports.ShouldAllBe(export => !export.Body.ToStringUtf8().Contains($"secret{key}"));
    }

    [Fact]
    public async Task A_node_with_an_automatic_port_exports_under_its_unique_name()
    {
        int http = Ports.Next();
        await using WebApplication collector = await CollectAsync(http, Ports.Next());
        await using var node = ServerNode.Run([
            "--name", "auto", "--cluster", $"otlp{http}", "--http", $"{Ports.Next()}", "--peer-listen", "0",
            "--memory", "64MB", "--otlp", $"http://127.0.0.1:{http}",
        ]);
        string ready = await node.LineAsync("is ready", Cancellation);

        Signals.SendTerminate(node.Id);
        await node.ExitAsync(Cancellation);

        string name = NodesThatSent("logs", " is ready").ShouldHaveSingleItem();
        name.ShouldStartWith("auto-");
        ready.ShouldContain(name);
        NodesThatSent("metrics", "pinyon.").ShouldBe([name]);
    }

    [Fact]
    public async Task An_unreachable_collector_fails_no_request_and_is_logged_once()
    {
        string collector = $"http://127.0.0.1:{Ports.Next()}/";
        await using LocalCluster cluster =
            await LocalCluster.StartAsync(1, "--otlp", collector, "--trace-sample-ratio", "1", "--log-format", "json");

        await cluster.ShouldAnswerAsync();
        await StopAsync(cluster.Nodes[0]);

        cluster.Nodes[0].Process.Output.Split('\n').Select(line => JsonNode.Parse(line)!)
            .Where(line => (string?)line["State"]!["Collector"] == collector)
            .Select(line => (string?)line["LogLevel"]).ShouldBe(["Warning"]);
    }

    private static Task<string> UntilAsync(Func<IEnumerable<string>> sent, string part) =>
        Tool.UntilAsync(() => Task.FromResult(string.Join(", ", sent())), part);

    private static async Task StopAsync(ServerNode node)
    {
        Signals.SendTerminate(node.Process.Id);
        (await node.Process.ExitAsync(Cancellation)).ShouldBe(0, node.Process.Output);
    }

    private IEnumerable<string> Below(string parent) => Sent("trace").Where(span => Hex(span.Item, 4) == parent)
        .SelectMany(span =>
            Below(Hex(span.Item, 2)).Prepend($"{span.Node} {Fields(span.Item, 5).Single().ToStringUtf8()}"))
        .Distinct();

    private IEnumerable<string> NodesThatSent(string signal, string text) => Sent(signal)
        .Where(sent => sent.Item.ToStringUtf8().Contains(text)).Select(sent => sent.Node).Distinct().Order();

    // All three signals have the same nesting: resources contain scopes, and scopes contain items.
    private IEnumerable<(string Node, ByteString Item)> Sent(string signal) =>
        from export in _exports
        where export.Path.Contains(signal)
        from resource in Fields(export.Body, 1)
        from attribute in Fields(Fields(resource, 1).Single(), 1)
        where Fields(attribute, 1).Single().ToStringUtf8() == "service.instance.id"
        from scope in Fields(resource, 2)
        from item in Fields(scope, 2)
        select (Fields(Fields(attribute, 2).Single(), 1).Single().ToStringUtf8(), item);

    private static string Hex(ByteString message, int number) =>
        Convert.ToHexStringLower(Fields(message, number).SingleOrDefault(ByteString.Empty).Span);

    private static IEnumerable<ByteString> Fields(ByteString message, int number)
    {
        using CodedInputStream input = message.CreateCodedInput();
        while (input.ReadTag() is > 0 and var tag)
        {
            if (WireFormat.GetTagFieldNumber(tag) == number) yield return input.ReadBytes();
            else input.SkipLastField();
        }
    }

    private async Task<WebApplication> CollectAsync(int http, int grpc)
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.WebHost.UseKestrelCore().ConfigureKestrel(kestrel =>
        {
            kestrel.Listen(IPAddress.Loopback, http);
            kestrel.Listen(IPAddress.Loopback, grpc, listen => listen.Protocols = HttpProtocols.Http2);
        });
        WebApplication collector = builder.Build();
        collector.Run(async context =>
        {
            byte[] frame = new byte[context.Connection.LocalPort == grpc ? 5 : 0];
            await context.Request.Body.ReadExactlyAsync(frame, context.RequestAborted);
            ByteString body = await ByteString.FromStreamAsync(context.Request.Body, context.RequestAborted);
            _exports.Enqueue((context.Request.Path, body));
            context.Response.ContentType = context.Request.ContentType;
            await context.Response.Body.WriteAsync(new byte[frame.Length], context.RequestAborted);
            if (frame.Length > 0) context.Response.AppendTrailer("grpc-status", "0");
        });
        await collector.StartAsync(Cancellation);
        return collector;
    }
}
