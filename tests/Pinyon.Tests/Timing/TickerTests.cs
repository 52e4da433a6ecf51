using Pinyon.Timing;

namespace Pinyon.Tests.Timing;

public sealed class TickerTests
{
    [Fact]
    public async Task Ticker_InRealTime_NeedsNoPoolAndEndsAfterItsTick()
    {
        var second = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var release = new ManualResetEventSlim();
        int ticks = 0;
        IAsyncDisposable ticker = Ticker.Start(TimeProvider.System, TimeSpan.FromMilliseconds(1), () =>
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
}
