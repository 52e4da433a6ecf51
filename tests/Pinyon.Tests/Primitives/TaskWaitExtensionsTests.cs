using Pinyon.Testing.InProcess;

namespace Pinyon.Tests.Primitives;

public sealed class TaskWaitExtensionsTests
{
    [Fact]
    public async Task A_wait_shorter_than_a_millisecond_does_not_time_out_immediately()
    {
        var time = new ManualTimeProvider();
        Task never = new TaskCompletionSource().Task;

        ValueTask<bool> wait = never.CompletesWithinAsync(TimeSpan.FromMicroseconds(400), time, CancellationToken.None);

        wait.IsCompleted.ShouldBeFalse();
        time.Advance(TimeSpan.FromMilliseconds(1));
        (await wait).ShouldBeFalse();
    }
}
