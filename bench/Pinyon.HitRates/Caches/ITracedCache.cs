namespace Pinyon.HitRates.Caches;

/// <summary>A cache through which a trace can be replayed: a policy alone, or a whole store.</summary>
internal interface ITracedCache : IDisposable
{
    /// <summary>Reads a key, and inserts it on a miss.</summary>
    /// <param name="key">The key's number in the trace.</param>
    /// <param name="now">The logical time: the number of preceding requests.</param>
    /// <returns>True on a hit.</returns>
    bool Access(uint key, long now);
}
