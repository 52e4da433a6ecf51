using Pinyon.HitRates.Traces;

namespace Pinyon.HitRates.Streams;

/// <summary>
/// The named synthetic request streams: loops, phase changes and scans, each scaled to the cache size.
/// </summary>
internal static class StreamKinds
{
    // Lengths are multiples of the cache's capacity. LIRS learns a loop in one pass. An adaptive policy needs about one
    // capacity of extra misses at the start of a loop, and two to three when one loop follows another. The streams are
    // long enough that this costs only a few percent, but short enough to expose a policy that adapts much more slowly.
    private const int Long = 500;
    private const int Phase = 100;

    private static readonly Dictionary<string, Action<RequestWriter>> Kinds = new(StringComparer.Ordinal)
    {
        ["loop-1.05"] = to => to.Loop(1.05, Long),
        ["loop-1.1"] = to => to.Loop(1.1, Long),
        ["loop-1.5"] = to => to.Loop(1.5, Long),
        ["loop-2"] = to => to.Loop(2, Long),
        ["loop-5"] = to => to.Loop(5, Long),
        ["loop-popular"] = to =>
        {
            ZipfKeys popular = to.Zipf(2, 0.9);
            to.Mix(0.5, () => to.Loop(1.5, Phase), () => to.Popular(popular, Phase));
        },
        ["phase-loop-recency"] = to =>
        {
            to.Loop(1.5, Phase);
            to.Recency(0.4, Phase);
        },
        ["phase-recency-loop"] = to =>
        {
            to.Recency(0.4, Phase);
            to.Loop(1.5, Phase);
        },
        ["phase-loops"] = to =>
        {
            for (int phase = 0; phase < 4; phase++) to.Loop(1.5, Phase);
        },
        ["phase-popular"] = to =>
        {
            for (int phase = 0; phase < 4; phase++) to.Popular(to.Zipf(5, 0.9), Phase);
        },
        ["phase-mixed"] = to =>
        {
            ZipfKeys popular = to.Zipf(5, 0.9);
            to.Popular(popular, Phase);
            to.Loop(2, Phase);
            to.Popular(popular, Phase);
        },
        ["scan-hot"] = to => to.Mix(0.2, () => to.Loop(0.5, 16), () => to.Scan(64)),
        ["scan-after-recency"] = to =>
        {
            to.Recency(0.4, 40);
            to.Mix(0.2, () => to.Loop(0.5, 16), () => to.Scan(64));
        },
        ["scan-popular"] = to =>
        {
            ZipfKeys popular = to.Zipf(3, 0.9);
            to.Mix(0.5, () => to.Popular(popular, 40), () => to.Scan(40));
        },
        ["scan-twice"] = to =>
        {
            ZipfKeys popular = to.Zipf(3, 0.9);
            to.Mix(0.5, () => to.Popular(popular, 40), () => to.Recency(0.05, 40));
        },
        ["scan-bursts"] = to =>
        {
            ZipfKeys popular = to.Zipf(3, 0.9);
            for (int burst = 0; burst < 10; burst++)
            {
                to.Popular(popular, 6);
                to.Scan(2);
            }
        },
    };

    public static IReadOnlyList<string> Names { get; } = [.. Kinds.Keys];

    /// <summary>Generates the named stream for a cache with a capacity of <paramref name="entries"/>.</summary>
    public static Trace Create(string name, int entries, int seed)
    {
        RequestWriter writer = new(entries, seed);
        Kinds[name](writer);
        uint[] keys = writer.Keys;
        return new Trace(name, keys, keys.Length == 0 ? 0 : (int)keys.Max() + 1);
    }
}
