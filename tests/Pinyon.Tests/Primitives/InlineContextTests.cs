namespace Pinyon.Tests.Primitives;

/// <summary>Tests that code which leaves a lock does so, also while a send has entered the inline context.</summary>
public sealed class InlineContextTests
{
    private readonly Lock _lock = new();

    [Theory]
    [InlineData("leave")]
    [InlineData("yield")]
    [InlineData("forced")]
    public async Task A_yield_leaves_the_lock_of_its_caller(string kind)
    {
        bool holdsLock = await RunInContextAsync(() =>
        {
            lock (_lock) return HoldsLockAfterYieldAsync();
        });

        holdsLock.ShouldBeFalse();

        async Task<bool> HoldsLockAfterYieldAsync()
        {
            const ConfigureAwaitOptions Forced =
                ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.ContinueOnCapturedContext;
            if (kind is "leave") await IoThread.LeaveAsync();
            if (kind is "yield") await Task.Yield();
            if (kind is "forced") await Task.CompletedTask.ConfigureAwait(Forced);
            return _lock.IsHeldByCurrentThread;
        }
    }

    [Fact]
    public async Task A_waiter_does_not_run_under_the_lock_of_the_thread_that_wakes_it()
    {
        var signal = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

        bool holdsLock = await RunInContextAsync(() =>
        {
            Task<bool> waiter = HoldsLockAfterSignalAsync();
            lock (_lock) signal.SetResult();
            return waiter;
        });

        holdsLock.ShouldBeFalse();

        async Task<bool> HoldsLockAfterSignalAsync()
        {
            await signal.Task;
            return _lock.IsHeldByCurrentThread;
        }
    }

    private static Task<bool> RunInContextAsync(Func<Task<bool>> start) => Task.Run(
        () =>
        {
            InlineContext.Enter();
            Task<bool> result = start();
            InlineContext.Exit();
            return result;
        },
        TestContext.Current.CancellationToken);
}
