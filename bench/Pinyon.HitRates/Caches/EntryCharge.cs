using Pinyon.HitRates.Traces;

namespace Pinyon.HitRates.Caches;

/// <summary>Estimates the bytes that an entry occupies, to size byte budgets and to compute the optimum.</summary>
internal static class EntryCharge
{
    /// <summary>The length of the keys, which are numbers.</summary>
    public const int KeyLength = sizeof(ulong);

    /// <summary>The length of a value where the trace has no sizes.</summary>
    public const int DefaultValueLength = 100;

    // The store's target overhead per entry in bytes. With a higher overhead, the store holds fewer entries than the
    // optimum.
    private const int Overhead = 32;

    public static int Of(Trace trace, int request) => KeyLength + Overhead + LengthOf(trace, request);

    /// <summary>The length of the value that a request would store.</summary>
    public static int LengthOf(Trace trace, int request) =>
        trace.Sizes is { } sizes ? sizes[request] : DefaultValueLength;

    /// <summary>Returns the bytes that <paramref name="entries"/> entries of the trace's mean size occupy.</summary>
    public static long Budget(Trace trace, int entries)
    {
        double mean = trace.Sizes is { } sizes ? sizes.Average() : DefaultValueLength;
        return (long)(entries * (KeyLength + Overhead + mean));
    }
}
