namespace Pinyon;

/// <summary>What can happen in a <c>HybridCache</c>. The metric <c>pinyon.hybrid.events</c> counts each.</summary>
public enum HybridEventKind
{
    /// <summary>The first level answered, without asking the owner.</summary>
    LocalHit,

    /// <summary>The owner had the entry.</summary>
    Hit,

    /// <summary>There was no entry, or it had expired.</summary>
    Miss,

    /// <summary>A factory was called.</summary>
    Load,

    /// <summary>A hit began a load in the background.</summary>
    EagerRefresh,

    /// <summary>A value was set.</summary>
    Set,

    /// <summary>A key was removed or expired by a call.</summary>
    Removed,

    /// <summary>A tag was removed, or the cache was cleared; the key is the tag, or <c>*</c>.</summary>
    Cleared,

    /// <summary>An object left the first level to make room.</summary>
    Evicted,

    /// <summary>A factory threw. This kind and those after it are failures.</summary>
    FactoryFailed,

    /// <summary>A load took longer than a caller waits, or than any load may.</summary>
    FactoryTimedOut,

    /// <summary>An expired value was returned in place of a load.</summary>
    FailSafe,

    /// <summary>An entry is of another serializer or schema version, or its serializer threw: a miss.</summary>
    Unreadable,

    /// <summary>A serializer threw; the value is not cached.</summary>
    Unwritable,

    /// <summary>A value is above the limit, and is not cached.</summary>
    TooLarge,

    /// <summary>A key is empty, too long or cut inside a character; nothing is cached.</summary>
    InvalidKey,

    /// <summary>The owner could not be asked; the factory runs without it.</summary>
    ClusterFailed,

    /// <summary><see cref="PinyonHybridCacheOptions.OnEvent"/> threw. It is not called for this kind.</summary>
    HandlerFailed,
}
