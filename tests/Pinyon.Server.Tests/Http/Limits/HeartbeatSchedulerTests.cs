using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Server.Http.Limits;

namespace Pinyon.Server.Tests.Http.Limits;

public sealed class HeartbeatSchedulerTests
{
    [Fact]
    public void Each_connection_is_checked_once_a_second_at_staggered_times()
    {
        const int Connections = 1_000;
        var time = new FakeTimeProvider();
        using var heartbeats = new HeartbeatScheduler(time, NullLogger<HeartbeatScheduler>.Instance);
        int[] checks = new int[Connections];
        List<HeartbeatScheduler.Heartbeat> open = [];
        for (int i = 0; i < Connections; i++)
        {
            int number = i;
            open.Add(heartbeats.Register());
            open[i].OnHeartbeat(_ => checks[number]++, this);
        }

        for (int step = 1; step <= 100; step++)
        {
            time.Advance(TimeSpan.FromMilliseconds(20));
            checks.Sum().ShouldBe(step * Connections / 50);
        }

        checks.ShouldAllBe(count => count == 2);
        open.ForEach(static connection => connection.Dispose());
        time.Advance(TimeSpan.FromSeconds(1));
        checks.Sum().ShouldBe(2 * Connections);
    }

    [Fact]
    public void A_heartbeat_callback_that_throws_does_not_affect_other_connections()
    {
        var time = new FakeTimeProvider();
        using var heartbeats = new HeartbeatScheduler(time, NullLogger<HeartbeatScheduler>.Instance);
        using HeartbeatScheduler.Heartbeat broken = heartbeats.Register();
        using HeartbeatScheduler.Heartbeat other = heartbeats.Register();
        int checks = 0;
        broken.OnHeartbeat(static _ => throw new InvalidOperationException(), this);
        other.OnHeartbeat(_ => checks++, this);

        time.Advance(TimeSpan.FromSeconds(2));

        checks.ShouldBe(2);
    }
}
