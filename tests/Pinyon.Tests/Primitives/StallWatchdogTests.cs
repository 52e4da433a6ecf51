namespace Pinyon.Tests.Primitives;

public sealed class StallWatchdogTests
{
    private readonly StallWatchdog _watchdog = new();
    private readonly List<string> _reports = [];
    private long _step = 7;

    public StallWatchdogTests()
    {
        _watchdog.OnStalled = _reports.Add;
        _watchdog.Watch("worker", () => _step);
    }

    [Fact]
    public void A_thread_that_stays_in_one_step_is_reported_until_it_continues()
    {
        Check(StallWatchdog.MaxStalledChecks);
        _reports.ShouldBeEmpty();

        Check(1);

        _reports.ShouldHaveSingleItem().ShouldContain("'worker'");
        _step++;
        _watchdog.Problem.ShouldBeNull();
    }

    [Fact]
    public void An_idle_thread_is_never_reported()
    {
        _step = StallWatchdog.Idle;

        Check(10 * StallWatchdog.MaxStalledChecks);

        _reports.ShouldBeEmpty();
    }

    [Fact]
    public void A_starved_thread_that_finishes_a_step_now_and_then_is_never_reported()
    {
        for (int i = 0; i < 10; i++)
        {
            Check(StallWatchdog.MaxStalledChecks);
            _step++;
        }

        _reports.ShouldBeEmpty();
    }

    private void Check(int times)
    {
        for (int i = 0; i < times; i++) _watchdog.Check();
    }
}
