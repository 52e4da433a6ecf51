using System.Runtime.CompilerServices;

namespace Pinyon.TestKit;

/// <summary>Polls a condition in real time, for tests that use real sockets or processes.</summary>
public static class Wait
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>Waits until a condition is true, and fails the test if that takes more than a minute.</summary>
    /// <param name="condition">The condition to poll.</param>
    /// <param name="description">Names the condition in the failure message. The default is its source code.</param>
    public static Task UntilAsync(
        Func<bool> condition, [CallerArgumentExpression(nameof(condition))] string description = "") =>
        UntilAsync(() => Task.FromResult(condition()), description);

    /// <inheritdoc cref="UntilAsync(Func{bool}, string)"/>
    public static async Task UntilAsync(
        Func<Task<bool>> condition, [CallerArgumentExpression(nameof(condition))] string description = "")
    {
        long start = TimeProvider.System.GetTimestamp();
        while (!await condition())
        {
            TimeSpan elapsed = TimeProvider.System.GetElapsedTime(start);
            if (elapsed > Timeout) Assert.Fail($"Timed out waiting for {description}");
            await Task.Delay(PollInterval, TimeProvider.System, TestContext.Current.CancellationToken);
        }
    }
}
