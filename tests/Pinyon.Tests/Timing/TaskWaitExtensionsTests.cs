using Pinyon.Testing.InProcess;
using Pinyon.Timing;

namespace Pinyon.Tests.Timing;

public sealed class TaskWaitExtensionsTests
{
    [Fact]
    public async Task Wait_ShorterThanAMillisecond_LastsUntilTimeHasPassed()
    {
        var time = new ManualTimeProvider();
        Task never = new TaskCompletionSource().Task;

        ValueTask<bool> wait = never.CompletesWithinAsync(TimeSpan.FromMicroseconds(400), time, CancellationToken.None);

        wait.IsCompleted.ShouldBeFalse();
        time.Advance(TimeSpan.FromMilliseconds(1));
        (await wait).ShouldBeFalse();
    }
}
