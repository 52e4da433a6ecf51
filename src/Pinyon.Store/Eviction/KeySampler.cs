using System.Numerics;
using System.Runtime.CompilerServices;

namespace Pinyon.Store.Eviction;

/// <summary>
/// Selects a sample of the keys for the shadow caches, which are small simulations of the real cache. Also computes how
/// large a shadow cache must be to behave, for the sampled keys, like the real cache.
/// </summary>
internal sealed class KeySampler
{
    // A key is sampled if its rehashed (mixed) fingerprint is below a threshold. Only sampled keys are replayed on the
    // shadow caches, which are scaled-down simulations of the real cache. Source: Waldspurger et al., "Cache Modeling
    // and Optimization using Miniature Simulations", USENIX ATC 2017.
    //
    // The actual number of sampled keys varies by chance, which can distort the simulation. For example, a real cache
    // of 1,000 entries almost holds a loop of 1,020 keys. A 1/8 sample of that loop has 128 ± 11 keys, so a shadow
    // cache of 125 entries might hold the whole loop or much less of it. A shadow cache is therefore sized by the
    // fraction of the currently cached keys that are actually sampled. To know that fraction for any threshold, the
    // cached keys are counted in ranges (bands) of the mixed fingerprint, with four bands per power of two. A threshold
    // is always a band boundary.
    //
    //     mixed fingerprint   0 ─ … ─┬─ 2^30 ─┬┬┬─ 2^31 ──┬──┬──┬── 2^32
    //     band                  …    │ 11 … 8 │ 7 … 4     3  2  1  0
    //     in the sample         ◄────────────────────────────────►  first band 1: 7/8 of the keys
    private const int BandsPerOctave = 4;
    private const int Octaves = 32;
    private const int MinKeysForMeasuredRate = 64;
    private const int SignificantBits = 3;
    private const uint HashMultiplier = 0xC2B2_AE35;

    private readonly int[] _keysPerBand = new int[BandsPerOctave * Octaves];
    private int _firstBand;
    private ulong _threshold = 1UL << 32;
    private long _cachedKeys;
    private long _sampledKeys;

    /// <summary>Returns whether the key with the given fingerprint is in the sample.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool IsSampled(uint fingerprint) => fingerprint * HashMultiplier < _threshold;

    /// <summary>Updates the counts of cached keys after a key was added to the real cache.</summary>
    public void OnAdded(uint fingerprint)
    {
        _cachedKeys++;
        if (IsSampled(fingerprint)) _sampledKeys++;
        _keysPerBand[GetBand(fingerprint)]++;
    }

    /// <summary>Updates the counts of cached keys after a key was removed from the real cache.</summary>
    public void OnRemoved(uint fingerprint)
    {
        _cachedKeys--;
        if (IsSampled(fingerprint)) _sampledKeys--;
        _keysPerBand[GetBand(fingerprint)]--;
    }

    /// <summary>
    /// Sets the key sampling rate as high as possible, such that the sampled entries still fit in a shadow cache (a
    /// small simulation of the real cache). Keeps the current rate if the sample fits and fills more than half of the
    /// shadow cache.
    /// </summary>
    /// <param name="entries">The capacity of the real cache, in entries.</param>
    /// <param name="maxSampled">The maximum capacity of the shadow cache, in entries.</param>
    public void AdjustRate(long entries, int maxSampled)
    {
        double expected = GetExpectedSampleSize(entries, _firstBand);
        if (expected <= maxSampled && (_firstBand == 0 || expected > maxSampled / 2.0)) return;
        _firstBand = 0;
        while (_firstBand < _keysPerBand.Length - 1 && GetExpectedSampleSize(entries, _firstBand) > maxSampled)
        {
            _firstBand++;
        }

        _threshold = GetThreshold(_firstBand);
        _sampledKeys = _keysPerBand.AsSpan(_firstBand).ToArray().Sum(count => (long)count);
    }

    /// <summary>
    /// Returns the capacity that a shadow cache needs to simulate a real cache of <paramref name="entries"/> entries at
    /// the current sampling rate.
    /// </summary>
    public int ScaleCapacity(long entries) =>
        (int)(_cachedKeys < MinKeysForMeasuredRate
            ? GetExpectedSampleSize(entries, _firstBand)
            : (double)entries * _sampledKeys / _cachedKeys);

    private static double GetExpectedSampleSize(long entries, int firstBand) =>
        entries * (GetThreshold(firstBand) / (double)(1L << 32));

    private static ulong GetThreshold(int firstBand)
    {
        ulong eighths = (ulong)((2 * BandsPerOctave) - (firstBand % BandsPerOctave));
        return (eighths << (Octaves - SignificantBits)) >> (firstBand / BandsPerOctave);
    }

    /// <summary>
    /// Returns the index of the band (a range of hash values in which keys are counted) that contains a key's rehashed
    /// fingerprint. Band 0 has the highest values, and each power of two is divided into four bands.
    /// </summary>
    private static int GetBand(uint fingerprint)
    {
        uint mixed = (fingerprint * HashMultiplier) | 1;
        int octave = BitOperations.LeadingZeroCount(mixed);
        uint eighths = (mixed << octave) >> (Octaves - SignificantBits);
        return (octave * BandsPerOctave) + ((2 * BandsPerOctave) - 1 - (int)eighths);
    }
}
