using Pinyon.TestKit;

namespace Pinyon.Simulation.Tests.Returns;

/// <summary>Checks the return guarantee with many seeds.</summary>
[Trait("Seeds", "many")]
public sealed class ReturnTests
{
    [Fact]
    [Trait("Tier", "integration")]
    public void A_node_that_returns_causes_no_loss_no_stale_read_and_no_failed_request()
    {
        int count = Tier.Size(usual: 48, full: 200, release: 2000);
        var run = new SeedRun(Enumerable.Range(ReturnWorlds.FirstSeed, count), count);

        run.Start(Environment.ProcessorCount);
        run.Wait();

        run.Failures.Select(failure => failure.Message).ShouldBeEmpty();
        run.Done.ShouldBe(count);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public void A_write_that_was_in_flight_at_a_freeze_does_not_return_after_its_successor_was_evicted() =>
        CheckSeed(1_001_394);

    [Theory]
    [Trait("Tier", "integration")]
    [InlineData(1_000_329)]
    [InlineData(1_001_291)]
    [InlineData(1_001_493)]
    public void A_status_that_an_outage_held_up_does_not_make_the_returning_node_drop_current_entries(int seed) =>
        CheckSeed(seed);

    private static void CheckSeed(int seed)
    {
        var run = new SeedRun([seed], 1);

        run.Start(1);
        run.Wait();

        run.Failures.Select(failure => failure.Message).ShouldBeEmpty();
    }
}
