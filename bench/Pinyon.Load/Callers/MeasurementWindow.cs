namespace Pinyon.Load.Callers;

/// <summary>
/// The interval in which a request must start to be measured. Both bounds are <see cref="TimeProvider"/> timestamps.
/// </summary>
internal sealed record MeasurementWindow(long Begin, long End)
{
    public static MeasurementWindow After(TimeProvider time, double warmupSeconds, double seconds)
    {
        long begin = time.GetTimestamp() + (long)(warmupSeconds * time.TimestampFrequency);
        return new MeasurementWindow(begin, begin + (long)(seconds * time.TimestampFrequency));
    }
}
