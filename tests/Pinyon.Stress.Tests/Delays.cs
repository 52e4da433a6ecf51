using System.Diagnostics.CodeAnalysis;

namespace Pinyon.Stress.Tests;

/// <summary>Keeps the current thread from other work, as a badly behaved caller or a busy machine does.</summary>
internal static class Delays
{
    [SuppressMessage("ApiDesign", "RS0030", Justification = "Blocking the thread is the mishap under test.")]
    public static void Block(TimeSpan duration) => Thread.Sleep(duration);

    public static void Compute(TimeSpan duration)
    {
        long start = TimeProvider.System.GetTimestamp();
        while (TimeProvider.System.GetElapsedTime(start) < duration) Thread.SpinWait(10);
    }
}
