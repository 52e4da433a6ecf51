using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Distributed;

/// <summary>
/// Tests the synchronous methods in a process with two thread-pool threads, on keys that another process owns.
/// </summary>
[Collection(typeof(RunsAlone))]
[Trait("Tier", "integration")]
public sealed class StarvedPoolTests
{
    [Theory]
    [InlineData(nameof(StarvedProcess.SmallValuesAndAKilledOwner))]
    [InlineData(nameof(StarvedProcess.LongValuesWithoutAPool))]
    public Task Calls_complete_when_the_starved_thread_pool_cannot_grow(string scenario) => RunAsync(scenario);

    [Theory]
    [InlineData(nameof(StarvedProcess.LongValues))]
    [InlineData(nameof(StarvedProcess.FrozenOwner))]
    public Task Calls_succeed_on_a_growable_thread_pool_and_leave_its_minimum_unchanged(string scenario) =>
        RunAsync(scenario);

    [Fact]
    public Task Spare_threads_raise_the_thread_pool_minimum_only_up_to_a_limit() =>
        RunAsync(nameof(StarvedProcess.SpareThreads));

    private static async Task RunAsync(string scenario)
    {
        CancellationToken token = TestContext.Current.CancellationToken;
        string[] command =
        [
            typeof(StarvedProcess).Assembly.Location, StarvedProcess.Command,
            $"{TestKit.Processes.Ports.Next()}", $"{TestKit.Processes.Ports.Next()}",
        ];
        await using var owner = RunningProcess.Start("dotnet", command);
        await owner.LineAsync(StarvedProcess.Ready, token);

        await using var caller = RunningProcess.Start("dotnet", [.. command, scenario, $"{owner.Id}"]);

        (await caller.ExitAsync(token)).ShouldBe(0, caller.Output);
    }
}
