using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Pinyon.Cluster.Tests.Monitoring;

[Collection<OneBrowser>]
public sealed class HealthTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Program", "native")]
    public async Task A_node_is_live_but_not_ready_while_its_slots_migrate()
    {
        await using var cluster = LocalCluster.WithFreePorts(2);
        (ServerNode first, ServerNode second) = (cluster.Nodes[0], cluster.Nodes[1]);
        await first.StartAsync(cluster.Nodes, "--migration-rate", "1KB", "--migration-timeout", "10m");   // takes hours
        for (int i = 0; i < 400; i++) await cluster.PostAsync(first, $"{{\"key{i}\": \"{new string('x', 50_000)}\"}}");

        second.WaitsUntilReady = false;
        await second.StartAsync(cluster.Nodes);
        (await ProbesAsync(second)).ShouldBe("200 live, 503 joining");
        (await StatusAsync(second, "healthz")).ShouldBe("200 joining");
        second.Process.Output.ShouldNotContain("is ready");
        (await ProbesAsync(first)).ShouldBe("200 live, 200 ready");

        Signals.SendTerminate(first.Process.Id);
        await Tool.UntilAsync(() => ProbesAsync(first), "200 live, 503 draining");
        (await StatusAsync(first, "healthz")).ShouldBe("200 draining");

        Signals.SendKill(first.Process.Id); // the slots will never arrive, and the node must still become ready
        await Tool.UntilAsync(() => ProbesAsync(second), "200 live, 200 ready");
        await second.Process.LineAsync("is ready", Cancellation);

        async Task<string> ProbesAsync(ServerNode node) =>
            $"{await StatusAsync(node, "healthz/live")}, {await StatusAsync(node, "healthz/ready")}";

        async Task<string> StatusAsync(ServerNode node, string path)
        {
            HttpResponseMessage answer = await cluster.GetAsync(node, path);
            return $"{answer.StatusCode:D} {(await answer.Content.ReadAsStringAsync(Cancellation)).Split('"')[3]}";
        }
    }

    [Fact]
    public async Task The_health_check_is_healthy_only_between_joining_and_leaving()
    {
        await using var web = new WebNode(pinyon => pinyon.AddHealthCheck());
        (await CheckAsync(web)).ShouldBe("Unhealthy: The node is joining.");

        await web.StartAsync();
        (await CheckAsync(web)).ShouldBe("Healthy: ");

        await web.Node.LeaveAsync(Cancellation);
        (await CheckAsync(web)).ShouldBe("Unhealthy: The node is draining.");
        (await web.RequestAsync("healthz/ready")).Status.ShouldBe(HttpStatusCode.ServiceUnavailable);
        (await web.RequestAsync("healthz/live")).Status.ShouldBe(HttpStatusCode.OK);
    }

    [Fact]
    public async Task A_node_with_an_unreachable_member_is_degraded_but_ready()
    {
        await using var web = new WebNode(pinyon => pinyon.AddHealthCheck().Configure(options =>
        {
            options.Members.Add(new Member("web1", $"127.0.0.1:{Ports.Next()}"));
            options.Members.Add(new Member("lost", $"127.0.0.1:{Ports.Next()}"));
        }));
        await web.StartAsync();

        await Tool.UntilAsync(() => CheckAsync(web), "Degraded: One member cannot be reached.");

        (await web.RequestAsync("healthz/ready")).Status.ShouldBe(HttpStatusCode.OK);
    }

    private static async Task<string> CheckAsync(WebNode web)
    {
        HealthReport report = await web.App.Services.GetRequiredService<HealthCheckService>()
            .CheckHealthAsync(check => check.Tags.Contains("ready"), Cancellation);
        return $"{report.Status}: {report.Entries["pinyon"].Description}";
    }
}
