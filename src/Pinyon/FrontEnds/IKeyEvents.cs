using Pinyon.KeyEvents;
using Pinyon.Messages;

namespace Pinyon.FrontEnds;

/// <summary>Reports the changes of keys to subscribers, and to clients that cache values.</summary>
/// <remarks>Implemented by <see cref="KeyEventHub"/>.</remarks>
internal interface IKeyEvents
{
    IKeyspaceNotifier Notifier { get; }

    IKeyWatcher Watcher { get; }

    /// <summary>Starts to observe the groups. Call this before the first use of <see cref="Watcher"/>.</summary>
    void EnableWatches();
}

/// <summary>Publishes Redis's keyspace notifications.</summary>
/// <remarks>Implemented by <see cref="KeyspaceNotifier"/>.</remarks>
internal interface IKeyspaceNotifier
{
    /// <summary>The notifications that are turned on in the cluster.</summary>
    KeyspaceEventClasses Classes { get; }

    /// <summary>Applies the setting from this node's configuration, unless one has been made at run time.</summary>
    void SetDefault(KeyspaceEventClasses classes);

    /// <summary>Changes the setting, and completes when the reachable members have it. The task never fails.</summary>
    Task ConfigureAsync(KeyspaceEventClasses classes);

    /// <summary>Publishes an event if its class is turned on. The caller may hold locks.</summary>
    /// <param name="group">The key's group.</param>
    /// <param name="name">The event's name, such as <c>del</c>.</param>
    /// <param name="eventClass">The letter that turns the event on.</param>
    /// <param name="key">The key, which is copied.</param>
    void Notify(string group, string name, char eventClass, ReadOnlySpan<byte> key);
}

/// <summary>Asks the owners of keys to report their next change.</summary>
/// <remarks>Implemented by <see cref="KeyWatcher"/>.</remarks>
internal interface IKeyWatcher
{
    /// <summary>The maximum number of prefixes that one node watches. Owners compare each with every write.</summary>
    const int MaxPrefixes = 128;

    /// <summary>The maximum length of a watched prefix, in bytes.</summary>
    const int MaxPrefixLength = PeerItem.MaxPrefixLength;

    IWatchListener? Listener { get; set; }

    /// <summary>Watches a key until it changes once. Read the key only after the task has completed.</summary>
    /// <param name="groupName">The key's group.</param>
    /// <param name="key">The key, whose bytes must stay unchanged.</param>
    /// <returns>False if the key cannot be watched now, for example because its owner is unreachable.</returns>
    ValueTask<bool> WatchAsync(string groupName, CacheKey key);

    /// <summary>
    /// Replaces the watched prefixes, which apply to all databases. The task completes when the reachable owners have
    /// them, and never fails.
    /// </summary>
    Task WatchPrefixesAsync(IReadOnlyCollection<CacheKey> prefixes);
}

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
