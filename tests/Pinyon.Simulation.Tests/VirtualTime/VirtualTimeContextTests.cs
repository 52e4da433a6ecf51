using Pinyon.Testing.InProcess;

namespace Pinyon.Simulation.Tests.VirtualTime;

public sealed class VirtualTimeContextTests
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private readonly ManualTimeProvider _time = new();

    [Fact]
    public void Run_DelayedTasks_ResumeInOrderOfDueTime()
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
    public void Run_CodeThatThrows_PropagatesTheException() =>
        Should.Throw<FormatException>(() => VirtualTimeContext.Run(_time, Hour, async () =>
        {
            await Task.Yield();
            throw new FormatException();
        }));

    [Fact]
    public void Run_DeadlockedCode_Throws() =>
        Should.Throw<InvalidOperationException>(() =>
            VirtualTimeContext.Run(_time, Hour, () => new TaskCompletionSource().Task))
            .Message.ShouldContain("is hung");

    [Fact]
    public void Run_CodeKeptAliveOnlyByTimers_ThrowsAtTheTimeLimit()
    {
        using ITimer ticks = _time.CreateTimer(_ => { }, state: null, TimeSpan.Zero, TimeSpan.FromMinutes(1));

        Should.Throw<InvalidOperationException>(() =>
            VirtualTimeContext.Run(_time, Hour, () => new TaskCompletionSource().Task))
            .Message.ShouldContain("is hung");
    }

    [Fact]
    public void Run_CodeThatContinuesOnAnotherThread_Throws() =>
        Should.Throw<InvalidOperationException>(() => VirtualTimeContext.Run(_time, Hour, () =>
        {
            SynchronizationContext run = SynchronizationContext.Current.ShouldNotBeNull();
            var other = new Thread(() => run.Post(_ => { }, state: null));
            other.Start();
            other.Join();
            return Task.CompletedTask;
        })).Message.ShouldContain("another thread");
}
