using Microsoft.Extensions.Logging.Abstractions;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Testing.InProcess;

namespace Pinyon.Peering.Tests.Connections;

public sealed class ThreadPoolMonitorTests
{
    [Fact]
    public async Task Check_ThatWaitsTooLong_ReportsThePoolAsBlockedUntilItRuns()
    {
        var time = new ManualTimeProvider();
        var monitor = new ThreadPoolMonitor(time, NullLogger.Instance) { CountCompletedItems = () => 0 };
        var pool = new BlockedPool();
        Task<bool> first = pool.Start(monitor.CheckAsync);

        time.Advance(ThreadPoolMonitor.BlockedAfter / 2);
        monitor.CheckAsync().IsCompleted.ShouldBeFalse();
        time.Advance(ThreadPoolMonitor.BlockedAfter / 2);
        (await monitor.CheckAsync()).ShouldBeFalse();
        (await first).ShouldBeFalse();
        monitor.IsBlocked.ShouldBeTrue();

        pool.Resume();
        monitor.IsBlocked.ShouldBeFalse();
        (await monitor.CheckAsync()).ShouldBeTrue();
    }

    [Fact]
    public void Check_BehindALongQueue_ReportsThePoolAsBlockedOnlyWhenItStopsProgressing()
    {
        var time = new ManualTimeProvider();
        long completed = 0;
        var monitor = new ThreadPoolMonitor(time, NullLogger.Instance) { CountCompletedItems = () => completed };
        _ = new BlockedPool().Start(monitor.CheckAsync);

        for (int i = 0; i < 5; i++) RunInterval(ThreadPoolMonitor.MinCompletedItems).ShouldBeFalse();
        RunInterval(ThreadPoolMonitor.MinCompletedItems - 1).ShouldBeTrue();

        bool RunInterval(int completedItems)
        {
            completed += completedItems;
            time.Advance(ThreadPoolMonitor.BlockedAfter);
            _ = monitor.CheckAsync();
            return monitor.IsBlocked;
        }
    }

    /// <summary>Holds back the continuation that would run on the thread pool.</summary>
    private sealed class BlockedPool : SynchronizationContext
    {
        private Action? _continuation;

        public override void Post(SendOrPostCallback d, object? state) => _continuation = () => d(state);

        public void Resume() => _continuation!();

        public Task<bool> Start(Func<Task<bool>> work)
        {
            SynchronizationContext? outer = Current;
            SetSynchronizationContext(this);
            Task<bool> task = work();
            SetSynchronizationContext(outer);
            return task;
        }
    }
}
