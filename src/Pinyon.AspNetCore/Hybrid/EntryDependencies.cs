using Pinyon.FrontEnds;

namespace Pinyon.AspNetCore.Hybrid;

/// <summary>
/// The tags and the earliest expiration of everything that one run of a factory has read. This class is thread-safe.
/// </summary>
/// <remarks>
/// An entry's version dates from before its factory ran, so a tag that is recorded here also rejects the entry if it
/// was removed earlier during the run. The models are TxCache (Ports et al., OSDI 2010) and Drupal's cache tags.
/// </remarks>
/// <param name="cache">Identifies the cache that runs the factory.</param>
internal sealed class EntryDependencies(object cache)
{
    private readonly Lock _lock = new();
    private readonly SortedSet<string> _tags = new(StringComparer.Ordinal);
    private long _expiresAt = long.MaxValue;
    private string? _unshareableReason;

    public object Cache => cache;

    public int TagCount
    {
        get
        {
            lock (_lock) return _tags.Count;
        }
    }

    /// <summary>Adds one dependency.</summary>
    public void Add(in Dependency dependency)
    {
        lock (_lock)
        {
            // One tag beyond the limit already makes the entry depend on all tags.
            if (_tags.Count <= TagList.MaxCombinedTags) _tags.UnionWith(dependency.Tags);
            _expiresAt = Math.Min(_expiresAt, dependency.ExpiresAt);
            _unshareableReason ??= dependency.UnshareableReason;
        }
    }

    /// <summary>Returns one dependency that combines all that were added.</summary>
    public Dependency Combine()
    {
        lock (_lock) return new Dependency([.. _tags], _expiresAt) { UnshareableReason = _unshareableReason };
    }
}

/// <summary>Describes data that a factory has read, such as another cache entry or the result of a query.</summary>
/// <param name="Tags">The normalized tags that are removed when the data changes.</param>
/// <param name="ExpiresAt">
/// The time until which a result of the data may be cached, in milliseconds on the clock by which entries expire.
/// </param>
internal readonly record struct Dependency(string[] Tags, long ExpiresAt = long.MaxValue)
{
    public static Dependency None => new(Tags: []);

    /// <summary>Data that is stale or cannot be cached, so that a result of it must not be cached either.</summary>
    public static Dependency Uncacheable => new(Tags: [], ExpiresAt: 0);

    /// <summary>
    /// A log message that says why only the factory's own caller may receive a result of the data, or null.
    /// </summary>
    public string? UnshareableReason { get; init; }

    public static Dependency Unshareable(string reason) => Uncacheable with { UnshareableReason = reason };
}
