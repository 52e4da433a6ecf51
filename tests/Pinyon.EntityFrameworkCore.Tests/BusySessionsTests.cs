using Pinyon.EntityFrameworkCore.Accounting;

namespace Pinyon.EntityFrameworkCore.Tests;

/// <summary>Tests how long sessions count as busy if the server does not show the duration of their work.</summary>
public sealed class BusySessionsTests
{
    private readonly BusySessions _sessions = new();

    [Fact]
    public void Short_transactions_of_another_role_delay_a_reading_only_by_the_time_since_the_previous_one()
    {
        _sessions.Observe([(1, null)], now: 1000).ShouldBeGreaterThan(15_000);

        _sessions.Observe([(2, null)], now: 1250).ShouldBe(250);
        _sessions.Observe([(1, null), (3, 10)], now: 3000).ShouldBe(1750);
        _sessions.Observe([(3, 10)], now: 3250).ShouldBe(10);
    }

    [Fact]
    public void A_session_stays_busy_when_its_transaction_fails_and_loses_its_duration()
    {
        _sessions.Observe([(1, 3000)], now: 5000);

        _sessions.Observe([(1, null)], now: 7000).ShouldBe(5000);
        _sessions.Observe([], now: 9000).ShouldBe(0);
    }
}
