using System.Diagnostics;

namespace Pinyon.Tests.Primitives;

public sealed class BackgroundTasksTests : IDisposable
{
    private const string Failed = "64 BackgroundTaskFailed";

    private readonly FakeLogCollector _log = new();
    private readonly BackgroundTasks _tasks;

    public BackgroundTasksTests() => _tasks = new BackgroundTasks(new FakeLogger(_log));

    public void Dispose() => _tasks.Dispose();

    [Fact]
    public async Task Background_work_inherits_neither_the_lock_nor_the_trace_of_its_caller()
    {
        var callerLock = new Lock();
        var seen = new TaskCompletionSource<(bool HoldsLock, Activity? Activity)>();
        using Activity request = new Activity("request").Start();

        lock (callerLock)
        {
            _tasks.Run(() => Task.FromResult(seen.TrySetResult((callerLock.IsHeldByCurrentThread, Activity.Current))));
        }

        Activity.Current.ShouldBe(request);
        (await seen.Task).ShouldBe((false, null));
    }

    [Fact]
    public async Task An_exception_in_background_work_is_logged()
    {
        _tasks.Run(() => throw new InvalidOperationException());

        await _log.WaitForEventAsync(Failed);
    }

    [Fact]
    public void Only_cancellation_and_disposal_errors_are_ignored_at_shutdown()
    {
        _tasks.Observe(Task.FromException(new ObjectDisposedException("while the node runs")));
        _log.Events.ShouldBe([Failed]);

        _tasks.Dispose();
        _tasks.Observe(Task.FromCanceled(_tasks.Stopping));
        _tasks.Observe(Task.FromException(new ObjectDisposedException("at shutdown")));
        _log.Events.ShouldBe([Failed]);

        _tasks.Observe(Task.FromException(new InvalidOperationException()));
        _log.Events.ShouldBe([Failed, Failed]);
    }
}
