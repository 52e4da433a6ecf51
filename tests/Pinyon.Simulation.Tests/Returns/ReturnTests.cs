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
    public void A_write_that_was_in_flight_at_a_freeze_does_not_return_after_its_successor_was_evicted()
    {
        var run = new SeedRun([1_001_394], 1);

        run.Start(1);
        run.Wait();

        run.Failures.Select(failure => failure.Message).ShouldBeEmpty();
    }
}
