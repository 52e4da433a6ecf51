using Pinyon.Testing.InProcess;
using Pinyon.Views;

namespace Pinyon.Tests.Cluster;

public sealed class LocalHealthTests
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(100);

    private readonly ManualTimeProvider _time = new();
    private readonly LocalHealth _health;

    public LocalHealthTests() => _health = new LocalHealth(new MonotonicTime(_time));

    [Theory]
    [InlineData(1, 24)]
    [InlineData(1, 60_000)]
    public void Slightly_late_ticks_and_one_pause_do_not_delay_a_failover(int ticks, int lateMilliseconds)
    {
        Tick(count: 100, lateMilliseconds: 1);
        Tick(ticks, lateMilliseconds);

        _health.GracePeriod.ShouldBe(TimeSpan.Zero);
    }

    [Fact]
    public void A_starved_node_waits_longer_until_it_has_recovered()
    {
        Tick(count: 50, lateMilliseconds: 500);
        _health.GracePeriod.ShouldBe(LocalHealth.MaxGracePeriod);

        Tick(count: 300, lateMilliseconds: 0);
        _health.GracePeriod.ShouldBe(TimeSpan.Zero);
    }

    private void Tick(int count, int lateMilliseconds)
    {
        for (int i = 0; i < count; i++)
        {
            _health.ExpectTickAfter(Interval);
            _time.Advance(Interval + TimeSpan.FromMilliseconds(lateMilliseconds));
            _health.Tick(isLargeCluster: false);
        }
    }
}
