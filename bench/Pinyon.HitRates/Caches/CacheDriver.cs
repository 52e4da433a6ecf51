namespace Pinyon.HitRates.Caches;

/// <summary>Selects the cache through which a trace is replayed, and the unit of its capacity.</summary>
internal enum CacheDriver
{
    /// <summary>An eviction policy without a store, limited by entry count.</summary>
    Policy,

    /// <summary>A complete store with its default shard count, limited by entry count.</summary>
    Store,

    /// <summary>A complete store, limited by bytes.</summary>
    StoreBytes,
}
