namespace Pinyon.Scheduling;

/// <summary>The time for which a series of brief commands may keep a shared thread before it yields.</summary>
internal static class TimeSlice
{
    public const int Milliseconds = 1;

    /// <summary>Returns the length of a slice in the timestamp ticks of a clock.</summary>
    public static long GetTicks(TimeProvider time) =>
        Milliseconds * time.TimestampFrequency / TimeSpan.MillisecondsPerSecond;
}
