using System.Runtime.CompilerServices;

namespace Pinyon.Tests.Scheduling;

public sealed class IoThreadTests
{
    private static readonly TimeSpan Watchdog = TimeSpan.FromSeconds(30);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_caller_resumes_if_the_flush_of_a_blocked_batch_completes_its_call()
    {
        // A busy thread pool can start a batch so late that the I/O thread has already dispersed it.
        const int MaxAttempts = 10_000;
        var thread = new IoThread("test", new SelectPoller());
        for (int i = 0; i < MaxAttempts; i++)
        {
            if (await TryFlushBlockedBatchAsync(thread).WaitAsync(Watchdog, Token)) return;
        }

        Assert.Skip("The thread pool is too busy to start a batch within its time slice.");
    }

    // Completes with true when the last caller has resumed, or with false if the first caller was in no batch.
    private static Task<bool> TryFlushBlockedBatchAsync(IoThread thread)
    {
        var result = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        var flushBegun = new TaskCompletionSource();
        thread.Post(
            _ =>
            {
                IoThread.Resume(new Caller(BlockBatch), context: null);
                IoThread.Resume(new Caller(static () => { }), context: null);
            },
            state: null);
        return result.Task;

        void BlockBatch()
        {
            ContinuationBatch? batch = GetCurrentBatch(null);
            var flush = new DelayedFlush(() =>
            {
                flushBegun.SetResult();
                SpinWait.SpinUntil(() => batch!.IsClosed, Watchdog);
                IoThread.Resume(new Caller(() => result.SetResult(true)), context: null);
            });
            if (ContinuationBatch.TryAddToCurrent(flush)) flushBegun.Task.Wait(Watchdog, Token);
            else result.SetResult(false);
        }
    }

    [UnsafeAccessor(UnsafeAccessorKind.StaticField, Name = "_current")]
    private static extern ref ContinuationBatch? GetCurrentBatch(ContinuationBatch? type);

    private class Caller(Action run) : IThreadPoolWorkItem
    {
        public void Execute() => run();
    }

    private sealed class DelayedFlush(Action flush) : Caller(flush), IFlushable
    {
        public void Flush() => Execute();
    }
}
