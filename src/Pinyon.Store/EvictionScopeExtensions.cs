namespace Pinyon.Store;

/// <summary>The rule that decides which entries an <see cref="EvictionScope"/> covers.</summary>
internal static class EvictionScopeExtensions
{
    /// <summary>Returns whether an entry with the given expiration may be evicted.</summary>
    /// <param name="scope">The store's eviction scope.</param>
    /// <param name="timeToLive">The entry's time to live or the time at which it ends, or 0 for none.</param>
    /// <param name="timeToIdle">The entry's time to idle, or 0 for none.</param>
    public static bool Includes(this EvictionScope scope, long timeToLive, long timeToIdle) => scope switch
    {
        EvictionScope.Volatile => timeToLive != 0 || timeToIdle != 0,
        EvictionScope.None => false,
        _ => true,
    };
}
