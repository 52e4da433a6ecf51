namespace Pinyon.HitRates.References;

/// <summary>
/// A textbook count-min sketch: four rows of counters that saturate at 15 and are halved periodically.
/// </summary>
internal sealed class CountMin(int entries)
{
    // (Cormode & Muthukrishnan 2005; Einziger, Friedman & Manes, "TinyLFU", ACM ToS 2017.)
    private const int Rows = 4;
    private const int CountersPerEntry = 4;
    private const int MaxCount = 15;
    private const int CountsPerEntryAndHalving = 10;

    private readonly byte[] _counters = new byte[Rows * entries * CountersPerEntry];
    private readonly int _width = entries * CountersPerEntry;
    private long _untilHalving = (long)entries * CountsPerEntryAndHalving;

    public int Estimate(ulong hash)
    {
        int min = MaxCount;
        for (int row = 0; row < Rows; row++) min = Math.Min(min, _counters[GetIndex(hash, row)]);
        return min;
    }

    public void Increment(ulong hash)
    {
        for (int row = 0; row < Rows; row++)
        {
            ref byte counter = ref _counters[GetIndex(hash, row)];
            if (counter < MaxCount) counter++;
        }

        if (--_untilHalving > 0) return;
        _untilHalving = (long)entries * CountsPerEntryAndHalving;
        for (int i = 0; i < _counters.Length; i++) _counters[i] /= 2;
    }

    private int GetIndex(ulong hash, int row) =>
        (row * _width) + (int)((ulong)(uint)(KeyMixer.Mix(hash + (ulong)row) >> 32) * (uint)_width >> 32);
}
