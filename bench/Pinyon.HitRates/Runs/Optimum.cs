using Pinyon.HitRates.Caches;
using Pinyon.HitRates.Traces;

namespace Pinyon.HitRates.Runs;

/// <summary>Computes the misses of Belady's offline algorithm, which knows all future requests.</summary>
internal static class Optimum
{
    // Evicts the key whose next request is farthest away, which may be the requested key itself (Belady 1966, with
    // bypass). This is optimal for entries of equal size, and only a good heuristic for different sizes.

    /// <summary>Returns the number of misses for a cache of <paramref name="budget"/> bytes.</summary>
    public static long Misses(Trace trace, long budget)
    {
        int[] next = NextUses(trace);
        int[] held = new int[trace.Unique]; // The charge of each key, or 0 if it is not cached.
        int[] due = new int[trace.Unique];
        PriorityQueue<uint, int> latest = new();
        long charged = 0;
        long misses = 0;
        for (int i = 0; i < next.Length; i++)
        {
            uint key = trace.Keys[i];
            due[key] = next[i];
            latest.Enqueue(key, -next[i]);
            if (held[key] != 0) continue;
            misses++;
            held[key] = EntryCharge.Of(trace, i);
            charged += held[key];
            while (charged > budget)
            {
                latest.TryDequeue(out uint victim, out int negated);
                if (held[victim] == 0 || due[victim] != -negated) continue; // Outdated queue item.
                charged -= held[victim];
                held[victim] = 0;
            }
        }

        return misses;
    }

    private static int[] NextUses(Trace trace)
    {
        int[] seen = new int[trace.Unique];
        Array.Fill(seen, int.MaxValue);
        int[] next = new int[trace.Keys.Length];
        for (int i = next.Length - 1; i >= 0; i--)
        {
            next[i] = seen[trace.Keys[i]];
            seen[trace.Keys[i]] = i;
        }

        return next;
    }
}
