namespace Pinyon.Tests.Primitives;

public sealed class TickerTests
{
    [Fact]
    public async Task A_ticker_runs_off_the_thread_pool_and_disposal_waits_for_its_tick()
    {
        var second = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var release = new ManualResetEventSlim();
        int ticks = 0;
        IAsyncDisposable ticker = Ticker.Start(TimeProvider.System, "test", TimeSpan.FromMilliseconds(1), () =>
        {
            if (++ticks != 2) return;
            second.SetResult(Thread.CurrentThread.IsThreadPoolThread);
            release.Wait();
        });
        bool isOfPool = await second.Task;

        Task ending = ticker.DisposeAsync().AsTask();
        bool endedEarly = ending.IsCompleted;
        release.Set();
        await ending;

        (isOfPool, endedEarly, ticks).ShouldBe((false, false, 2));
    }

    [Fact]
    public async Task A_ticker_can_be_rescheduled_while_waiting_or_from_within_its_tick()
    {
        var second = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        int ticks = 0;
        ITimer? ticker = null;
        ticker = Ticker.Create(TimeProvider.System, "test", () =>
        {
            if (++ticks == 1) ticker!.Change(TimeSpan.FromMilliseconds(1), Timeout.InfiniteTimeSpan);
            else second.TrySetResult();
        });

        ticker.Change(TimeSpan.FromHours(1), Timeout.InfiniteTimeSpan);
        ticker.Change(TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        await second.Task.WaitAsync(TimeSpan.FromSeconds(30), TestContext.Current.CancellationToken);
        await ticker.DisposeAsync();

        ticks.ShouldBe(2);
    }
}
