using Pinyon.Values;

namespace Pinyon.Entries;

/// <summary>
/// Receives the changes of a group's keys on the node that serves them. Changes of replicas are not reported. The
/// methods are called while locks are held, and must not block, throw or call the cache.
/// </summary>
internal interface IKeyObserver
{
    /// <summary>Called when a key changes outside a procedure, or is created.</summary>
    void OnChanged(ReadOnlySpan<byte> key, KeyChange change);

    /// <summary>Called when a procedure has written or removed keys.</summary>
    /// <param name="keys">The keys, which are valid only during the call.</param>
    /// <param name="origin">The number by which the procedure's sender has identified itself, or 0.</param>
    void OnCommitted(ReadOnlySpan<CacheKey> keys, ulong origin)
    {
    }

    /// <summary>Called after a clear, or a removal by tag or prefix.</summary>
    void OnInvalidated()
    {
    }
}
