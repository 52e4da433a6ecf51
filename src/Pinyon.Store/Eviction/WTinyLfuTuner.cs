using System.Runtime.CompilerServices;

namespace Pinyon.Store.Eviction;

/// <summary>
/// Adapts the window size and admission mode of <see cref="WTinyLfuPolicy"/> to the workload, by simulating nine
/// configurations on a sample of the keys and comparing their hits.
/// </summary>
internal sealed class WTinyLfuTuner
{
    // The tuner runs nine small simulated caches (shadow caches), each with a different window size and admission mode.
    // They receive the requests for a sample of the keys (see KeySampler). Their hit counts are compared once per
    // period; a real cache of n entries has a period of n / 4 requests. Each configuration has two exponentially
    // decaying hit counts:
    //
    //     long-term   Decays by 0.5% per period, so it covers requests for a few dozen times the cache size. The
    //                 configuration with the most hits is the target, and the window takes a small step toward it. The
    //                 steps are small because most differences are small and some are noise.
    //     recent      Decays by 5% per period, so it covers five times the cache size. If another configuration has 20%
    //                 more recent hits than the target, the workload has changed: the recent counts replace the
    //                 long-term counts, and the window jumps to the new target.
    //
    // A window of 100% has no main region and no admission policy. That is plain LRU, so the cache cannot stay worse
    // than LRU for long. Strict admission must get 2% more hits than lenient admission to be selected, because lenient
    // admission adapts faster when the workload changes.
    //
    // Cost: 9 × 13 bytes per sampled entry, for up to 1,024 entries. That is at most 120 KB per shard, and less if it
    // would exceed 1/32 of the shard's memory. A request for a sampled key updates nine small caches, in about 0.3 µs.
    // Shards of up to 1,024 entries are simulated in full; with 16,000 entries, one key in 18 is sampled.
    //
    // The shadow caches share a small frequency sketch that counts all sampled requests, because the real cache's
    // sketch does not count keys while they are cached.
    private const int MaxShadowEntries = 1024;
    private const int MinShadowEntries = 128;
    private const int MemoryDivisor = 32;
    private const int BytesPerEntry = 13;
    private const int TargetFillEighths = 7;
    private const int EntriesPerBlock = 21;
    private const uint HashMultiplier = 0x9E37_79B1;
    private const double WindowStep = 0.05;
    private const double LongTermDecay = 0.995;
    private const double RecentDecay = 0.95;
    private const double StrictHitWeight = 0.98;
    private const double MinHitsLeadToJump = 20;
    private const double MinHitRatioToJump = 1.2;
    private const int InitialIndex = 3;

    private static readonly WTinyLfuParameters[] Configurations =
    [
        new(0.005, false), new(0.1, false), new(0.2, false), new(0.4, false), new(0.7, false), new(1, false),
        new(0.005, true), new(0.1, true), new(0.4, true),
    ];

    private readonly ShadowCache[] _shadows;
    private readonly double[] _longTermHits = new double[Configurations.Length];
    private readonly double[] _recentHits = new double[Configurations.Length];
    private readonly FrequencySketch _sketch;
    private readonly KeySampler _sampler = new();
    private readonly int _maxShadowCapacity;
    private int _target = InitialIndex;

    /// <summary>
    /// Creates a tuner whose shadow caches (small simulations of the eviction policy) are sized for a real cache of
    /// about <paramref name="entries"/> entries.
    /// </summary>
    /// <param name="entries">The estimated number of entries in the real cache.</param>
    /// <param name="capacity">
    /// The capacity of the real cache. It is interpreted as bytes if it exceeds <paramref name="entries"/>, and
    /// otherwise as entries.
    /// </param>
    public WTinyLfuTuner(long entries, long capacity)
    {
        long affordable = capacity > entries
            ? capacity / MemoryDivisor / (BytesPerEntry * Configurations.Length)
            : MaxShadowEntries;
        _maxShadowCapacity =
            (int)Math.Min(Math.Max(entries, 1), Math.Clamp(affordable, MinShadowEntries, MaxShadowEntries));
        _shadows = [.. Configurations.Select(setting => new ShadowCache(_maxShadowCapacity, setting))];
        _sketch = new FrequencySketch(_maxShadowCapacity, EntriesPerBlock);
        Bytes = _shadows.Sum(shadow => shadow.Bytes) + _sketch.Bytes;
        Resize(entries);
    }

    /// <summary>
    /// The memory that the tuner's simulated caches and their frequency sketch use, in bytes. The size is constant, and
    /// is precomputed because every write to the store reads it.
    /// </summary>
    public long Bytes { get; }

    /// <summary>The window size and admission mode that the eviction policy should currently use.</summary>
    public WTinyLfuParameters Parameters { get; private set; } = Configurations[InitialIndex];

    /// <summary>
    /// Adjusts the sampling rate and the shadow caches' capacity to simulate a real cache of <paramref name="entries"/>
    /// entries.
    /// </summary>
    public void Resize(long entries)
    {
        // Choose the fraction of keys to sample. If the real cache is too large to simulate in full, aim to fill only
        // 7/8 of a simulated (shadow) cache, because a random sample may contain more keys than expected.
        _sampler.AdjustRate(
            entries,
            entries <= _maxShadowCapacity
                ? _maxShadowCapacity
                : Math.Max(_maxShadowCapacity * TargetFillEighths / 8, 1));
        int scaled = _sampler.ScaleCapacity(entries);
        foreach (ShadowCache shadow in _shadows) shadow.Capacity = scaled;
    }

    /// <summary>Notifies the key sampler that a key was added to the real cache.</summary>
    public void OnAdded(uint fingerprint) => _sampler.OnAdded(fingerprint);

    /// <summary>Notifies the key sampler that a key was removed from the real cache.</summary>
    public void OnRemoved(uint fingerprint) => _sampler.OnRemoved(fingerprint);

    /// <summary>
    /// Replays a request on the shadow caches (the simulations of each policy configuration), if the key is one of the
    /// sampled keys.
    /// </summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void RecordRequest(uint fingerprint)
    {
        if (_sampler.IsSampled(fingerprint)) ReplayOnShadows(fingerprint);
    }

    /// <summary>
    /// Compares the hit counts of the shadow caches, and moves <see cref="Parameters"/> toward the best configuration.
    /// </summary>
    public void Tune()
    {
        double step = WindowStep;
        int bestRecent = FindBest(_recentHits, _target, MinHitsLeadToJump);
        if (_recentHits[bestRecent] > _recentHits[_target] * MinHitRatioToJump + MinHitsLeadToJump)
        {
            _recentHits.CopyTo(_longTermHits, 0);
            _target = bestRecent;
            step = 1;
        }

        _target = FindBest(_longTermHits, _target, 1);
        for (int i = 0; i < Configurations.Length; i++)
        {
            _longTermHits[i] *= LongTermDecay;
            _recentHits[i] *= RecentDecay;
        }

        double distance = Configurations[_target].WindowFraction - Parameters.WindowFraction;
        Parameters = Configurations[_target] with
        {
            WindowFraction = Parameters.WindowFraction + Math.Clamp(distance, -step, step),
        };
    }

    /// <summary>
    /// Returns the index of the configuration with the most hits. Returns the current target,
    /// <paramref name="target"/>, unless another configuration beats it by more than <paramref name="margin"/> hits.
    /// </summary>
    private static int FindBest(double[] hits, int target, double margin)
    {
        int best = target;
        double bestHits = GetWeightedHits(hits, target) + margin;
        for (int i = 0; i < hits.Length; i++)
        {
            if (GetWeightedHits(hits, i) <= bestHits) continue;
            bestHits = GetWeightedHits(hits, i);
            best = i;
        }

        return best;
    }

    private static double GetWeightedHits(double[] hits, int setting) =>
        Configurations[setting].IsStrict ? hits[setting] * StrictHitWeight : hits[setting];

    private void ReplayOnShadows(uint fingerprint)
    {
        // Rehash the key's fingerprint before counting it in the frequency sketch. Keys are sampled by fingerprint, so
        // the sampled fingerprints are not uniformly distributed and would collide in the sketch.
        fingerprint *= HashMultiplier;
        _sketch.Increment(fingerprint);
        int frequency = _sketch.Estimate(fingerprint);
        for (int i = 0; i < _shadows.Length; i++)
        {
            if (!_shadows[i].Access(fingerprint, frequency)) continue;
            _longTermHits[i]++;
            _recentHits[i]++;
        }
    }
}
