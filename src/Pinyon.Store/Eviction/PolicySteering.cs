using System.Runtime.CompilerServices;

namespace Pinyon.Store.Eviction;

/// <summary>
/// Adapts the window size and admission mode of <see cref="WTinyLfuPolicy"/> to the workload, by simulating nine
/// configurations on a sample of the keys and comparing their hits.
/// </summary>
internal sealed class PolicySteering
{
    // Nine shadow caches, one per configuration, receive the requests for a sample of the keys (see KeySample). Their
    // hit counts are compared once per period, which is as many requests as a quarter of the real cache's entries. Each
    // configuration has two exponentially decaying hit counts:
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
    private const int MostEntries = 1024;
    private const int FewestEntries = 128;
    private const int OfCapacity = 32;
    private const int BytesPerEntry = 13;
    private const int SampledOf8 = 7;
    private const int EntriesPerBlock = 21;
    private const uint Mix = 0x9E37_79B1;
    private const double Step = 0.05;
    private const double LongFading = 0.995;
    private const double RecentFading = 0.95;
    private const double StrictHits = 0.98;
    private const double FewestMoreHits = 20;
    private const double ManyMoreHits = 1.2;
    private const int First = 3;

    private static readonly PolicySetting[] Settings =
    [
        new(0.005, false), new(0.1, false), new(0.2, false), new(0.4, false), new(0.7, false), new(1, false),
        new(0.005, true), new(0.1, true), new(0.4, true),
    ];

    private readonly ShadowCache[] _shadows;
    private readonly double[] _long = new double[Settings.Length];
    private readonly double[] _recent = new double[Settings.Length];
    private readonly FrequencySketch _sketch;
    private readonly KeySample _sample = new();
    private readonly int _room;
    private int _aim = First;

    /// <summary>
    /// Creates the shadow caches, sized for a real cache of about <paramref name="entries"/> entries.
    /// </summary>
    /// <param name="entries">The estimated number of entries in the real cache.</param>
    /// <param name="capacity">
    /// The capacity of the real cache. It is interpreted as bytes if it exceeds <paramref name="entries"/>, and
    /// otherwise as entries.
    /// </param>
    public PolicySteering(long entries, long capacity)
    {
        long affordable = capacity > entries ? capacity / OfCapacity / (BytesPerEntry * Settings.Length) : MostEntries;
        _room = (int)Math.Min(Math.Max(entries, 1), Math.Clamp(affordable, FewestEntries, MostEntries));
        _shadows = [.. Settings.Select(setting => new ShadowCache(_room, setting))];
        _sketch = new FrequencySketch(_room, EntriesPerBlock);
        Bytes = _shadows.Sum(shadow => shadow.Bytes) + _sketch.Bytes;
        Fit(entries);
    }

    /// <summary>
    /// The memory that the shadow caches and their sketch use, in bytes. The size is constant, and is precomputed
    /// because every write reads it.
    /// </summary>
    public long Bytes { get; }

    /// <summary>The window size and admission mode that the eviction policy should currently use.</summary>
    public PolicySetting Setting { get; private set; } = Settings[First];

    /// <summary>
    /// Adjusts the sampling rate and the shadow caches' capacity to simulate a real cache of <paramref name="entries"/>
    /// entries.
    /// </summary>
    public void Fit(long entries)
    {
        // When sampling, aim for 7/8 of the shadow capacity, because the sample may contain more keys than expected.
        _sample.Fit(entries, entries <= _room ? _room : Math.Max(_room * SampledOf8 / 8, 1));
        int scaled = _sample.Scaled(entries);
        foreach (ShadowCache shadow in _shadows) shadow.Capacity = scaled;
    }

    /// <summary>Notifies the key sampler that a key was added to the real cache.</summary>
    public void Enter(uint print) => _sample.Enter(print);

    /// <summary>Notifies the key sampler that a key was removed from the real cache.</summary>
    public void Leave(uint print) => _sample.Leave(print);

    /// <summary>Replays a request on the shadow caches if the key is in the sample.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Ask(uint print)
    {
        if (_sample.Has(print)) AskShadows(print);
    }

    /// <summary>
    /// Compares the hit counts of the shadow caches, and moves <see cref="Setting"/> toward the best configuration.
    /// </summary>
    public void Steer()
    {
        double step = Step;
        int recent = BestOf(_recent, _aim, FewestMoreHits);
        if (_recent[recent] > _recent[_aim] * ManyMoreHits + FewestMoreHits)
        {
            _recent.CopyTo(_long, 0);
            _aim = recent;
            step = 1;
        }

        _aim = BestOf(_long, _aim, 1);
        for (int i = 0; i < Settings.Length; i++)
        {
            _long[i] *= LongFading;
            _recent[i] *= RecentFading;
        }

        double distance = Settings[_aim].Window - Setting.Window;
        Setting = Settings[_aim] with { Window = Setting.Window + Math.Clamp(distance, -step, step) };
    }

    /// <summary>
    /// Returns the index of the configuration with the most hits. Returns the current target, <paramref name="aim"/>,
    /// unless another configuration beats it by more than <paramref name="margin"/> hits.
    /// </summary>
    private static int BestOf(double[] hits, int aim, double margin)
    {
        int best = aim;
        double most = Valued(hits, aim) + margin;
        for (int i = 0; i < hits.Length; i++)
        {
            if (Valued(hits, i) <= most) continue;
            most = Valued(hits, i);
            best = i;
        }

        return best;
    }

    private static double Valued(double[] hits, int setting) =>
        Settings[setting].IsStrict ? hits[setting] * StrictHits : hits[setting];

    private void AskShadows(uint print)
    {
        // Remix the fingerprint, because sampled keys have similar fingerprints and would cluster in the sketch.
        print *= Mix;
        _sketch.Count(print);
        int times = _sketch.Estimate(print);
        for (int i = 0; i < _shadows.Length; i++)
        {
            if (!_shadows[i].Ask(print, times)) continue;
            _long[i]++;
            _recent[i]++;
        }
    }
}
