using System.Runtime.InteropServices;

namespace Pinyon.Store.Tracking;

/// <summary>
/// Tracks a shard's most frequently read keys and estimates their read rates, using a small fixed amount of memory.
/// </summary>
internal sealed class HotKeySketch
{
    // This is the Space-Saving algorithm with exponentially decaying counters. A read of a tracked key increments the
    // key's counter. An untracked key takes over the smallest counter and inherits its count. A key that is read more
    // often than the smallest count is therefore never missed, and a counter overestimates by at most its inherited
    // count. All counters halve once per half-life, which makes a counter proportional to a rate: for a key that is
    // read r times per second, it converges to r * half-life / ln 2. A key that is no longer hot is displaced within a
    // few half-lives.
    //
    // More counters would rank more keys, but make the search for the smallest counter slower. Searching 64 counters
    // takes about as long as one CPU cache miss. Keys are identified by their 64-bit hash and entry reference, so
    // nothing is allocated; the caller looks up the key bytes when it reports the hot keys.
    //
    // Source: A. Metwally, D. Agrawal, A. El Abbadi, "Efficient Computation of Frequent and Top-k Elements in Data
    // Streams", ICDT 2005.

    private const int Capacity = 64;

    /// <summary>The memory that the sketch's arrays use, in bytes.</summary>
    public const int Bytes = Capacity * (sizeof(ulong) + sizeof(uint) + sizeof(double) + sizeof(double));

    /// <summary>
    /// The half-life of the read counters, in milliseconds. A longer half-life gives steadier rates but detects changes
    /// later.
    /// </summary>
    private const double HalfLifeMilliseconds = 10_000;

    private readonly ulong[] _hashes = new ulong[Capacity];
    private readonly uint[] _entries = new uint[Capacity];
    private readonly double[] _counts = new double[Capacity];
    private readonly double[] _inherited = new double[Capacity];
    private long _lastDecayTime;

    /// <summary>
    /// Records reads of a key. If the key is not tracked, it replaces the key with the smallest count.
    /// </summary>
    /// <param name="hash">The hash of the key.</param>
    /// <param name="entry">The current reference of the key's entry.</param>
    /// <param name="reads">
    /// The number of reads to add. Greater than 1 if the caller reports only a sample of the reads.
    /// </param>
    public void RecordReads(ulong hash, uint entry, int reads = 1)
    {
        int index = _hashes.AsSpan().IndexOf(hash);
        if (index < 0)
        {
            index = FindSmallest();
            _hashes[index] = hash;
            _inherited[index] = _counts[index];
        }

        _entries[index] = entry;
        _counts[index] += reads;
    }

    /// <summary>
    /// Applies exponential decay to all read counters for the time since the last call. Call about once per second.
    /// </summary>
    public void Decay(long now)
    {
        if (now <= _lastDecayTime)
        {
            return;
        }

        double factor = double.Exp2(-(now - _lastDecayTime) / HalfLifeMilliseconds);
        _lastDecayTime = now;
        for (int i = 0; i < Capacity; i++)
        {
            _counts[i] *= factor;
            _inherited[i] *= factor;
        }
    }

    /// <summary>
    /// Returns the tracked keys in descending order of read rate. A newly tracked key starts with the read count of the
    /// key that it displaced. Keys for which that inherited amount is at least half of the count are omitted, because
    /// their rate is unreliable.
    /// </summary>
    /// <param name="count">The maximum number of keys to return.</param>
    public IReadOnlyList<HotEntry> GetTop(int count) =>
    [
        .. Enumerable.Range(0, Capacity)
            .Where(index => _counts[index] > 2 * _inherited[index])
            .OrderByDescending(index => _counts[index])
            .Take(count)
            .Select(index => new HotEntry(_hashes[index], _entries[index], ToRate(_counts[index]))),
    ];

    private static double ToRate(double count) => count * Math.Log(2) / (HalfLifeMilliseconds / 1000);

    private int FindSmallest()
    {
        double[] counts = _counts;
        int smallest = 0;
        double smallestCount = counts[0];
        for (int i = 1; i < counts.Length; i++)
        {
            if (counts[i] < smallestCount)
            {
                smallest = i;
                smallestCount = counts[i];
            }
        }

        return smallest;
    }
}

/// <summary>A frequently read key, as reported by <see cref="HotKeySketch"/>.</summary>
/// <param name="Hash">The hash of the key.</param>
/// <param name="Entry">
/// The reference of the key's entry at the last recorded read. The entry may have moved or been removed since.
/// </param>
/// <param name="ReadsPerSecond">The recent read rate, in reads per second.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct HotEntry(ulong Hash, uint Entry, double ReadsPerSecond);
