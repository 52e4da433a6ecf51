namespace Pinyon.Primitives;

/// <summary>Lock-free helpers for values that several threads update and that must only increase.</summary>
internal static class Atomic
{
    /// <summary>
    /// Atomically sets <paramref name="location"/> to the maximum of its current value and <paramref name="value"/>.
    /// </summary>
    public static void Raise(ref long location, long value)
    {
        long seen = Volatile.Read(ref location);
        while (seen < value)
        {
            long found = Interlocked.CompareExchange(ref location, value, seen);
            if (found == seen) return;
            seen = found;
        }
    }

    /// <inheritdoc cref="Raise(ref long, long)"/>
    public static void Raise(ref ulong location, ulong value)
    {
        ulong seen = Volatile.Read(ref location);
        while (seen < value)
        {
            ulong found = Interlocked.CompareExchange(ref location, value, seen);
            if (found == seen) return;
            seen = found;
        }
    }
}
