using Microsoft.Extensions.Diagnostics.HealthChecks;
using Pinyon.AspNetCore.Monitoring;
using Pinyon.TestKit;

namespace Pinyon.AspNetCore.Tests.Hosting;

public sealed class StalledNodeTests
{
    [Fact]
    public async Task An_application_is_unready_while_its_tick_is_blocked()
    {
        await using var node = new PinyonNode(new PinyonNodeOptions { Name = "a", MemoryBytes = 4 << 20 });
        var health = new NodeHealthCheck(node, lifetime: null);
        var context = new HealthCheckContext { Registration = new("pinyon", health, failureStatus: null, tags: null) };
        var blocked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var released = new ManualResetEventSlim();
        node.Api.OnTick = () =>
        {
            blocked.TrySetResult();
            released.Wait(CancellationToken.None);
        };
        await blocked.Task;

        for (int i = 0; i <= 2 * StallWatchdog.MaxStalledChecks; i++) node.Api.Health.Threads.Watchdog.Check();
        HealthCheckResult result = await health.CheckHealthAsync(context, TestContext.Current.CancellationToken);
        node.Api.OnTick = null;
        released.Set();

        result.Status.ShouldBe(HealthStatus.Unhealthy);
        result.Description.ShouldNotBeNull().ShouldContain("pinyon maintenance");
        await Wait.UntilAsync(() => health.Status is "ready");
    }
}
