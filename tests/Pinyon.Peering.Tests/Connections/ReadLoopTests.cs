using Microsoft.Extensions.Time.Testing;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Sockets;
using Pinyon.Peering.Tests.Hosting;

namespace Pinyon.Peering.Tests.Connections;

/// <summary>Tests callers' continuations that run inline on the thread that read their replies.</summary>
/// <remarks>The tests block thread-pool threads, so they run alone.</remarks>
[Collection(typeof(RunsAlone))]
public sealed class ReadLoopTests : IDisposable
{
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);

    private readonly FakeTimeProvider _time = new();
    private readonly ReadLoopWatchdog _watchdog;
    private readonly PendingRequests _calls =
        new(static () => new TimeoutException(), observer: null, TimeProvider.System);
    private readonly TaskCompletionSource _readsOn = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ReadLoop _readLoop;

    /// <summary>
    /// One task per continuation. A test must await these before it disposes the objects that the continuations wait
    /// on.
    /// </summary>
    private readonly List<Task> _continuations = [];

    public ReadLoopTests()
    {
        _watchdog = new ReadLoopWatchdog(_time);
        _readLoop = new ReadLoop(_watchdog, _readsOn.SetResult, _time);
        _watchdog.Add(_readLoop);
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _watchdog.Dispose();

    [Fact]
    public void Fast_continuations_run_inline_and_in_order()
    {
        List<(int, int)> wentOn = [];
        for (int i = 0; i < 20; i++)
        {
            int number = i;
            Add(() => wentOn.Add((number, Environment.CurrentManagedThreadId)));
        }

        _readLoop.CompleteBatch().ShouldBeTrue();
        Add(() => wentOn.Add((20, Environment.CurrentManagedThreadId)));
        _readLoop.CompleteBatch().ShouldBeTrue();

        wentOn.ShouldBe(Enumerable.Range(0, 21).Select(i => (i, Environment.CurrentManagedThreadId)));
        _readsOn.Task.IsCompleted.ShouldBeFalse();
    }

    [Fact]
    public async Task After_slow_continuations_the_rest_of_a_batch_runs_on_other_threads()
    {
        using var read = new ManualResetEventSlim();
        var last = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        // the time budget is 500 µs, the watchdog's limit 1000
        Add(() => _time.Advance(TimeSpan.FromMicroseconds(700)));
        for (int i = 0; i < 20; i++)
        {
            int number = i;
            Add(() => read.Wait(number < 8 ? TimeSpan.Zero : LongTimeout, Token));
        }

        Add(last.SetResult);

        // The remaining calls block until CompleteBatch returns, so it would deadlock if it ran them inline.
        _readLoop.CompleteBatch().ShouldBeTrue();
        read.Set();

        await last.Task.WaitAsync(LongTimeout, Token);
        await Task.WhenAll(_continuations).WaitAsync(LongTimeout, Token);
    }

    [Fact]
    public async Task Another_thread_takes_over_the_read_loop_when_a_continuation_blocks()
    {
        using var free = new ManualResetEventSlim();
        var other = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Add(() => Block(free));
        Add(other.SetResult);

        var handingOver = Task.Run(_readLoop.CompleteBatch, Token);

        await _readsOn.Task.WaitAsync(LongTimeout, Token);
        await other.Task.WaitAsync(LongTimeout, Token);
        handingOver.IsCompleted.ShouldBeFalse();
        free.Set();
        (await handingOver.WaitAsync(LongTimeout, Token)).ShouldBeFalse();
    }

    [Fact]
    public async Task Several_blocking_continuations_do_not_delay_each_other()
    {
        using var free = new ManualResetEventSlim();
        var last = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        for (int i = 0; i < 3; i++)
        {
            Add(() => Block(free));
        }

        Add(last.SetResult);

        var handingOver = Task.Run(_readLoop.CompleteBatch, Token);

        await last.Task.WaitAsync(LongTimeout, Token);
        free.Set();
        await Task.WhenAll([handingOver, .. _continuations]).WaitAsync(LongTimeout, Token);
    }

    /// <summary>Blocks for longer than the watchdog allows.</summary>
    private void Block(ManualResetEventSlim free)
    {
        _time.Advance(TimeSpan.FromMilliseconds(5));
        free.Wait(LongTimeout, Token);
    }

    private void Add(Action goOn)
    {
        _calls.TryAdd(PeerRequests.Get(), LongTimeout, out PendingRequest? call).ShouldBeTrue();
        _calls.Remove(call.Id).ShouldBeSameAs(call);
        call.SetOutcome(new PeerReply(1, 2, []), null);
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        _continuations.Add(ended.Task);
        call.ReplyTask.GetAwaiter().OnCompleted(goOn + ended.SetResult);
        _readLoop.Add(call);
    }
}
