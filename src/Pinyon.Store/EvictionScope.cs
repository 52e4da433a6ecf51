namespace Pinyon;

/// <summary>The entries that may be evicted when a group is full.</summary>
public enum EvictionScope : byte
{
    /// <summary>Every entry, as with Redis's <c>allkeys</c> policies. This is the default.</summary>
    All,

    /// <summary>
    /// Only entries with a time to live or a time to idle, as with Redis's <c>volatile</c> policies.
    /// </summary>
    Volatile,

    /// <summary>No entry, as with Redis's <c>noeviction</c> policy. Entries still expire.</summary>
    None,
}
