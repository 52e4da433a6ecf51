using Pinyon.Testing.InProcess;

namespace Pinyon.Simulation.Tests.VirtualTime;

public sealed class VirtualTimeContextTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private readonly ManualTimeProvider _time = new();

    [Fact]
    public void Delayed_tasks_resume_in_the_order_of_their_due_times()
    {
        List<int> order = [];

        VirtualTimeContext.Run(_time, Hour, () => Task.WhenAll(WaitAsync(30), WaitAsync(10), WaitAsync(20)));

        order.ShouldBe([10, 20, 30]);
        _time.Elapsed.ShouldBe(TimeSpan.FromMinutes(30));

        async Task WaitAsync(int minutes)
        {
            await Task.Delay(TimeSpan.FromMinutes(minutes), _time);
            order.Add(minutes);
        }
    }

    [Fact]
    public void An_exception_in_the_simulated_code_propagates_to_the_caller() =>
        Should.Throw<FormatException>(() => VirtualTimeContext.Run(_time, Hour, async () =>
        {
            await Task.Yield();
            throw new FormatException();
        }));

    [Fact]
    public void Deadlocked_code_is_reported_as_hung() =>
        Should.Throw<InvalidOperationException>(() =>
            VirtualTimeContext.Run(_time, Hour, () => new TaskCompletionSource().Task))
            .Message.ShouldContain("is hung");

    [Fact]
    public void Code_kept_alive_only_by_timers_is_reported_as_hung_at_the_time_limit()
    {
        using ITimer ticks = _time.CreateTimer(_ => { }, state: null, TimeSpan.Zero, TimeSpan.FromMinutes(1));

        Should.Throw<InvalidOperationException>(() =>
            VirtualTimeContext.Run(_time, Hour, () => new TaskCompletionSource().Task))
            .Message.ShouldContain("is hung");
    }

    [Fact]
    public void A_continuation_posted_from_another_thread_fails_the_run() =>
        Should.Throw<InvalidOperationException>(() => VirtualTimeContext.Run(_time, Hour, () =>
        {
            SynchronizationContext run = SynchronizationContext.Current.ShouldNotBeNull();
            var other = new Thread(() => run.Post(_ => { }, state: null));
            other.Start();
            other.Join();
            return Task.CompletedTask;
        })).Message.ShouldContain("another thread");
}
