namespace Pinyon.Entries;

/// <summary>
/// Receives the changes of single keys on the node that serves them. Changes of replicas are not reported, and neither
/// are clears or removals by tag or prefix.
/// </summary>
internal interface IKeyObserver
{
    /// <summary>
    /// Called when a key changes, while locks are held. The method must not block, throw or call the cache.
    /// </summary>
    void OnChanged(ReadOnlySpan<byte> key, KeyChange change);
}
