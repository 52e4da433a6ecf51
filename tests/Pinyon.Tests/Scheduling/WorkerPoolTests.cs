using Microsoft.Extensions.Time.Testing;

namespace Pinyon.Tests.Scheduling;

public sealed class WorkerPoolTests : IDisposable
{
    private static readonly int Permits = Math.Max(WorkerPool.MinThreads, Environment.ProcessorCount) / 2;

    private readonly FakeTimeProvider _time = new();
    private readonly WorkerPool _pool;

    public WorkerPoolTests() =>
        _pool = new WorkerPool(_time) { Scheduler = new DedicatedThreadScheduler("test worker", Permits + 1) };

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private Deadline InOneSecond => Deadline.After(TimeSpan.FromSeconds(1), _time);

    public void Dispose() => _pool.Dispose();

    [Theory]
    [InlineData(WorkMeter.SliceCost, 1)]
    [InlineData(WorkMeter.SliceCost + 1, 2)]
    public async Task Only_work_beyond_one_slice_is_repeated_on_a_worker(long cost, int expectedAttempts)
    {
        int attempts = 0;

        bool wasInline = await _pool.RunInlineFirstAsync(Compute, InOneSecond, Token);

        (attempts, wasInline).ShouldBe((expectedAttempts, expectedAttempts == 1));

        bool Compute(WorkMeter meter)
        {
            attempts++;
            meter.Add(cost);
            return meter.IsInline;
        }
    }

    [Fact]
    public Task Endless_work_ends_at_its_deadline() =>
        Should.ThrowAsync<TimeoutException>(() => _pool.RunAsync(Spend(slices: 1001), InOneSecond, Token).AsTask());

    [Fact]
    public async Task Work_that_has_written_is_finished_after_its_deadline()
    {
        Func<WorkMeter, int> spend = Spend(slices: 2000);

        int slices = await _pool.RunAsync(
            meter =>
            {
                meter.Seal();
                return spend(meter);
            },
            InOneSecond,
            Token);

        slices.ShouldBe(2000);
    }

    [Fact]
    public async Task A_commit_does_not_wait_for_busy_workers()
    {
        using var pool = new WorkerPool(TimeProvider.System);
        using var committed = new ManualResetEventSlim();
        var patience = TimeSpan.FromSeconds(30);
        Task<bool>[] commands = [.. Enumerable.Range(0, (2 * Permits) + 1).Select(_ => RunCommandAsync())];

        await pool.RunAsync(Commit, deadline: null, Token);

        (await Task.WhenAll(commands)).ShouldAllBe(sawCommit => sawCommit);

        async Task<bool> RunCommandAsync() => await pool.RunAsync(
            _ => committed.Wait(patience, Token), Deadline.After(patience, TimeProvider.System), Token);

        bool Commit(WorkMeter meter)
        {
            committed.Set();
            return true;
        }
    }

    [Fact]
    public async Task Long_work_leaves_a_thread_to_brief_work()
    {
        using var started = new SemaphoreSlim(0);
        using var finish = new ManualResetEventSlim();
        List<Task<int>> holders = [];
        for (int i = 0; i < Permits; i++)
        {
            holders.Add(_pool.RunAsync(HoldPermit, deadline: null, Token).AsTask());
            await started.WaitAsync(Token);
        }

        // The only remaining thread starts this work first, and must give it up after one quantum.
        Task<int> preempted = _pool.RunAsync(Spend(slices: 100), deadline: null, Token).AsTask();
        (await _pool.RunAsync(Spend(slices: 1), deadline: null, Token)).ShouldBe(1);
        preempted.IsCompleted.ShouldBeFalse();

        finish.Set();
        (await Task.WhenAll([.. holders, preempted])).ShouldAllBe(slices => slices == 100);

        int HoldPermit(WorkMeter meter)
        {
            int slices = Spend(slices: 100)(meter);
            started.Release();
            finish.Wait(Token);
            return slices;
        }
    }

    // Returns work whose slices take a millisecond each.
    private Func<WorkMeter, int> Spend(int slices) => meter =>
    {
        for (int i = 0; i < slices; i++)
        {
            _time.Advance(TimeSpan.FromMilliseconds(1));
            meter.EndSlice();
        }

        return slices;
    };
}
