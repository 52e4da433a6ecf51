namespace Pinyon.Entries;

/// <summary>
/// Shortens expiration times by a random fraction, so that entries that were stored together do not all expire
/// together.
/// </summary>
/// <param name="maxRatio">The maximum fraction to subtract, from 0 to 1.</param>
/// <param name="seed">The random seed. Equal seeds produce the same sequence.</param>
internal sealed class Jitter(double maxRatio, ulong seed)
{
    private long _calls;

    /// <summary>Reduces <paramref name="milliseconds"/> by a random fraction.</summary>
    /// <returns>The shortened time, which is at least 1 for any positive input.</returns>
    public long Shorten(long milliseconds)
    {
        if (milliseconds <= 0 || maxRatio <= 0)
        {
            return milliseconds;
        }

        double random = (Mix(seed + (ulong)Interlocked.Increment(ref _calls)) >> 11) * (1.0 / (1UL << 53));
        return Math.Max(1, milliseconds - (long)(milliseconds * maxRatio * random));
    }

    // The SplitMix64 mixing function: Steele, Lea and Flood, "Fast splittable pseudorandom number generators" (2014).
    private static ulong Mix(ulong x)
    {
        x *= 0x9E3779B97F4A7C15;
        x = (x ^ (x >> 30)) * 0xBF58476D1CE4E5B9;
        x = (x ^ (x >> 27)) * 0x94D049BB133111EB;
        return x ^ (x >> 31);
    }
}
