namespace Pinyon.KeyEvents;

/// <summary>
/// Receives the changes of the keys and prefixes that a <see cref="KeyWatcher"/> watches, and possibly of other keys.
/// The methods are called while locks are held, and must not block, throw or call the cache.
/// </summary>
internal interface IWatchListener
{
    /// <summary>Whether the listener has clients. While this is false, nothing is reported or watched.</summary>
    bool IsActive { get; }

    /// <summary>Reports keys that were written, removed, expired or evicted. They are no longer watched.</summary>
    /// <param name="group">The keys' group.</param>
    /// <param name="keys">The keys, which are valid only during the call.</param>
    /// <param name="origin">The number by which the caller of a procedure has identified itself, or 0.</param>
    void OnKeysChanged(string group, ReadOnlySpan<CacheKey> keys, ulong origin);

    /// <summary>Reports a clear, or a removal by tag or prefix. No key of the group is watched any longer.</summary>
    void OnGroupChanged(string group);

    /// <summary>Reports that any key may have changed unnoticed. No key is watched any longer.</summary>
    void OnWatchesLost();

    /// <summary>Reports that keys with the watched prefixes may have changed unnoticed.</summary>
    void OnPrefixChangesMissed();
}
