namespace Pinyon.Monitoring;

/// <summary>
/// The kinds of events that a <c>HybridCache</c> reports. The metric <c>pinyon.hybrid.events</c> counts each kind.
/// </summary>
public enum HybridCacheEventKind
{
    /// <summary>A read was served from the in-process (L1) cache, without contacting the key's owner.</summary>
    LocalHit,

    /// <summary>A read found the entry at the key's owner in the cluster (L2).</summary>
    Hit,

    /// <summary>A read found no entry, or only an expired entry.</summary>
    Miss,

    /// <summary>A factory was called to load a value.</summary>
    Load,

    /// <summary>A read hit an entry that is close to expiring, and started reloading it in the background.</summary>
    EagerRefresh,

    /// <summary>A value was stored with <c>SetAsync</c>.</summary>
    Set,

    /// <summary>The application explicitly removed or expired a key.</summary>
    Removed,

    /// <summary>
    /// The application invalidated all entries with a tag, or the whole cache. The event's key is the tag, or <c>*</c>
    /// for the whole cache.
    /// </summary>
    Cleared,

    /// <summary>An entry was evicted from the in-process (L1) cache to free space.</summary>
    Evicted,

    /// <summary>A factory threw an exception. This kind and all kinds declared after it are failures.</summary>
    FactoryFailed,

    /// <summary>
    /// A load exceeded a caller's soft or hard timeout, or <see cref="PinyonHybridCacheOptions.MaxFactoryTime"/>.
    /// </summary>
    FactoryTimedOut,

    /// <summary>Fail-safe returned an expired value because the load failed or timed out.</summary>
    FailSafe,

    /// <summary>
    /// A cached entry could not be deserialized: it was written with another serializer or schema version, its type
    /// had other members, or the serializer threw. The read is treated as a miss.
    /// </summary>
    DeserializationFailed,

    /// <summary>A key was cached as one type and requested as another. The read is treated as a miss.</summary>
    TypeMismatch,

    /// <summary>
    /// The serializer threw, or its copy differs from the value. The value is not stored in the cluster, but this
    /// instance keeps a factory's value if it can copy its fields.
    /// </summary>
    SerializationFailed,

    /// <summary>A serialized value exceeds the size limit, and is not cached.</summary>
    TooLarge,

    /// <summary>
    /// A key is null, empty or longer than <see cref="PinyonHybridCacheOptions.MaxKeyLength"/>. Nothing is cached under
    /// the key.
    /// </summary>
    InvalidKey,

    /// <summary>A request to the key's owner failed. The factory runs without coordination with the cluster.</summary>
    ClusterFailed,

    /// <summary>
    /// The <see cref="PinyonHybridCacheOptions.OnEvent"/> callback threw an exception. The callback is not invoked for
    /// this kind of event.
    /// </summary>
    HandlerFailed,
}
