using Microsoft.Extensions.Time.Testing;
using Pinyon.Views;

namespace Pinyon.Tests.Cluster;

/// <summary>Tests how long the writes of a starting application wait for its node to join.</summary>
public sealed class StartGateTests
{
    private static readonly TimeSpan WriteTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(4);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Writes_wait_for_the_join_only_once_even_if_the_timer_fires_early()
    {
        var time = new EarlyTimers();
        var gate = new StartGate(() => Task.CompletedTask, time) { Application = new ApplicationLifetime() };
        Task<bool> first = gate.MustDeferAsync(WriteTimeout, Token).AsTask();
        first.IsCompleted.ShouldBeFalse();
        time.Advance(WriteTimeout - Tick);
        (await first).ShouldBeTrue();

        Task<bool> later = gate.MustDeferAsync(WriteTimeout, Token).AsTask();

        later.IsCompleted.ShouldBeTrue();
        (await later).ShouldBeTrue();
    }

    /// <summary>Fires timers one tick early, as the system's coarse timer clock may.</summary>
    private sealed class EarlyTimers : FakeTimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, dueTime > Tick ? dueTime - Tick : dueTime, period);
    }
}
