namespace Pinyon.Cluster.Tests.Discovery;

/// <summary>Tests an application that runs as its own process, without cluster settings.</summary>
public sealed class UnconfiguredApplicationTests
{
    [Theory]
    [InlineData("--environment=Production")]
    [InlineData("--environment=Staging")]
    [InlineData("--applicationName=Renamed")]
    public async Task Outside_Development_the_start_fails_and_names_both_choices(string argument)
    {
        await using var application = new ApplicationProcess(argument);

        string error = await application.Process.LineAsync("Pinyon cannot", TestContext.Current.CancellationToken);

        error.ShouldContain("UseDatabaseDiscovery");
        error.ShouldContain("Pinyon__JoinLocal=false");
        (await application.Process.ExitAsync(TestContext.Current.CancellationToken)).ShouldNotBe(0);
        application.Process.Output.ShouldNotContain("Now listening");
    }

    [Fact]
    public async Task A_single_instance_that_says_so_caches()
    {
        await using var application = new ApplicationProcess("--Pinyon:JoinLocal=false");

        await application.ListensAsync();

        (await application.CachesAsync()).ShouldBeTrue();
    }
}
