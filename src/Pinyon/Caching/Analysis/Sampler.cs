using System.Runtime.CompilerServices;

namespace Pinyon.Analysis;

/// <summary>Selects every event of a slow stream, and up to about 5,000 events per second of a fast one.</summary>
/// <remarks>
/// An event is selected by its number, which its caller usually has from a counter that it increments anyway. The
/// multiples of the golden ratio (a Weyl sequence) are evenly distributed for every stride, so a workload that repeats
/// itself is sampled fairly. Only <see cref="Selects"/> is thread-safe.
/// </remarks>
/// <param name="minStride">A power of two. Of a fast stream, at most one in this many events is selected.</param>
internal sealed class Sampler(int minStride = 2)
{
    /// <summary>2⁶⁴ divided by the golden ratio.</summary>
    public const ulong GoldenRatio = 0x9E37_79B9_7F4A_7C15;

    private const int MaxSamplesPerTick = 500;

    private readonly ulong _maxSamplingThreshold = ulong.MaxValue / (ulong)minStride;
    private ulong _threshold = ulong.MaxValue;
    private int _samples;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool Selects(long eventNumber) => (ulong)eventNumber * GoldenRatio <= _threshold;

    /// <summary>Counts a selected event, and returns the number of events for which it stands.</summary>
    public long TakeWeight()
    {
        ulong threshold = _threshold;
        if (++_samples > MaxSamplesPerTick)
        {
            _threshold = Math.Min(threshold >> 1, _maxSamplingThreshold);
            _samples = MaxSamplesPerTick / 2;
        }

        return (long)(ulong.MaxValue / threshold);
    }

    /// <summary>Raises the sampling rate if the stream has slowed down. Call it every 100 ms.</summary>
    public void Tick()
    {
        int factor = _threshold == _maxSamplingThreshold ? minStride : 2;
        if (_samples * factor < MaxSamplesPerTick / 2) _threshold = ((_threshold + 1) * (ulong)factor) - 1;
        _samples = 0;
    }
}
