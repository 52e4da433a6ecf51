namespace Pinyon.Loading;

/// <summary>
/// The durations of the latest loads. Unlike an average, their percentiles are not distorted by one load that hangs.
/// </summary>
internal sealed class LoadDurationWindow
{
    private const int Size = 32;

    private readonly long[] _ticks = new long[Size];

    /// <summary>The number of durations that were added since the last <see cref="Clear"/>.</summary>
    public long Count { get; private set; }

    /// <summary>The median duration, or zero if the window is empty.</summary>
    public TimeSpan Median { get; private set; }

    /// <summary>The 90th percentile of the durations, or zero if the window is empty.</summary>
    public TimeSpan Percentile90 { get; private set; }

    public void Add(TimeSpan duration)
    {
        _ticks[Count++ % Size] = duration.Ticks;
        Span<long> sorted = stackalloc long[(int)Math.Min(Count, Size)];
        _ticks.AsSpan(0, sorted.Length).CopyTo(sorted);
        sorted.Sort();
        Median = TimeSpan.FromTicks(sorted[(sorted.Length - 1) / 2]);
        Percentile90 = TimeSpan.FromTicks(sorted[(sorted.Length - 1) * 9 / 10]);
    }

    public void Clear()
    {
        Count = 0;
        Median = TimeSpan.Zero;
        Percentile90 = TimeSpan.Zero;
    }
}
