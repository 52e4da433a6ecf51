using Pinyon.Testing.InProcess;

namespace Pinyon.Simulation.Tests.VirtualTime;

public sealed class NodeTimeProviderTests
{
    private readonly ManualTimeProvider _world = new();

    [Fact]
    public void Clock_skew_shifts_the_wall_clock_but_not_the_monotonic_clock()
    {
        var node = new NodeTimeProvider(_world, TimeSpan.FromSeconds(7));

        (node.GetUtcNow() - _world.GetUtcNow()).ShouldBe(TimeSpan.FromSeconds(7));
        node.GetTimestamp().ShouldBe(_world.GetTimestamp());
    }

    [Fact]
    public void A_timer_disposed_while_its_node_is_frozen_never_fires()
    {
        var node = new NodeTimeProvider(_world);
        int ticks = 0;
        ITimer timer = node.CreateTimer(_ => ticks++, state: null, TimeSpan.FromSeconds(1), Timeout.InfiniteTimeSpan);
        node.Freeze();
        _world.Advance(TimeSpan.FromSeconds(2));

        timer.Dispose();
        node.Thaw();

        ticks.ShouldBe(0);
    }

    [Fact]
    public void A_periodic_timer_fires_only_once_for_all_ticks_missed_during_a_freeze()
    {
        var node = new NodeTimeProvider(_world);
        int ticks = 0;
        using ITimer timer = node.CreateTimer(
            _ => ticks++, state: null, TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1));
        _world.Advance(TimeSpan.FromSeconds(2));
        ticks.ShouldBe(2);

        node.Freeze();
        Task running = node.WhenRunningAsync();
        _world.Advance(TimeSpan.FromSeconds(5));
        ticks.ShouldBe(2);
        running.IsCompleted.ShouldBeFalse();

        node.Thaw();
        ticks.ShouldBe(3);
        running.IsCompleted.ShouldBeTrue();
        _world.Advance(TimeSpan.FromSeconds(1));
        ticks.ShouldBe(4);
    }
}
