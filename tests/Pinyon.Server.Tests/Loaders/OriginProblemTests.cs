using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Pinyon.AspNetCore.Monitoring;
using Pinyon.Server.Configuration;
using Pinyon.Server.Loaders;
using Pinyon.Server.Tests.Configuration;
using Pinyon.Testing;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Loaders;

/// <summary>Tests what a node blames on an origin, and who gets to see the error of a loader.</summary>
public sealed class OriginProblemTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_load_that_gets_no_file_descriptor_ends_as_busy_before_it_times_out()
    {
        var time = new FakeTimeProvider();
        await using var web = new Origin();
        using var machine = new TestMachine();
        ConfiguredGroup group = machine.OptionsOf("--groups", $"web={web.Address}{{key}}").Groups[0];
        using var origin = new GroupOrigin(group, new OriginDescriptorBudget(1, time), NullLogger.Instance, time);
        var context = new LoadContext("web", isRefresh: false);
        Task<LoadResult> running = origin.LoadAsync("first", context, Cancellation).AsTask();
        Task<LoadResult> waiting = origin.LoadAsync("second", context, Cancellation).AsTask();

        time.Advance(group.Options.LoadTimeout * 0.6);

        (await waiting.WaitAsync(TimeSpan.FromSeconds(20), TimeProvider.System, Cancellation))
            .ShouldBeSameAs(LoadResult.Busy);
        web.Answer();
        (await running).IsFailure.ShouldBeFalse();
    }

    [Fact]
    public void A_loader_that_is_busy_fails_its_read_as_busy_without_a_problem_of_the_origin() =>
        RunWithResult(LoadResult.Busy, (health, error) =>
        {
            error.Failure.ShouldBe(CacheFailure.Busy);
            health.Problems.ShouldBeEmpty();
            return Task.CompletedTask;
        });

    [Fact]
    public void The_error_of_a_loader_is_in_the_reports_but_not_in_the_description_of_the_health_check() =>
        RunWithResult(LoadResult.Failed("No row for alice"), async (health, _) =>
        {
            HealthCheckResult result = await health.CheckHealthAsync(new HealthCheckContext());

            result.Description.ShouldNotBeNull().ShouldContain("'users'");
            result.Description.ShouldNotContain("alice");
            health.Problems.ShouldHaveSingleItem().Message.ShouldContain("alice");
        });

    private static void RunWithResult(LoadResult result, Func<NodeHealthCheck, CacheException, Task> test) =>
        VirtualCluster.Run(
            nodes: 1,
            node => node.Configure(options =>
                options.AddGroup("users", group => group.Loader = (_, _, _) => new(result))),
            async cluster =>
            {
                Task read = cluster.Nodes[0].GetGroup("users").GetAsync("key").AsTask();
                await Task.WhenAny(read);
                var error = read.Exception.ShouldNotBeNull().InnerException.ShouldBeOfType<CacheException>();
                await test(new NodeHealthCheck(cluster.Nodes[0].Node, lifetime: null), error);
            });
}
