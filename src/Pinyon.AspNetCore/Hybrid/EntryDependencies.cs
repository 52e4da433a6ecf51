using System.Runtime.CompilerServices;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Hybrid;

/// <summary>
/// The tags and the earliest expiration of everything that one run of a factory has read. A page of the output cache
/// counts as a factory while it renders. This class is thread-safe.
/// </summary>
/// <remarks>
/// An entry's version dates from before its factory ran, so a tag that is recorded here also rejects the entry if it
/// was removed earlier during the run. The models are TxCache (Ports et al., OSDI 2010) and Drupal's cache tags.
/// </remarks>
/// <param name="cache">Identifies the <c>HybridCache</c> that runs the factory, or is null for a page.</param>
/// <param name="freshness">Provides the clock by which entries expire, and the state of the tables.</param>
internal sealed class EntryDependencies(object? cache, FreshnessRule freshness)
{
    private readonly Lock _lock = new();
    private readonly SortedSet<string> _tags = new(StringComparer.Ordinal);
    private readonly HashSet<PendingRead> _pendingReads = [];
    private ConditionalWeakTable<object, object?>? _usedResources;
    private List<object?>? _nestedValues;

    /// <summary>The combination of all added dependencies, apart from their tags.</summary>
    private Dependency _combined = Dependency.None;

    public object? Cache => cache;

    /// <summary>The current time, on the clock of <see cref="Dependency.ExpiresAt"/>.</summary>
    public long Now => freshness.Clock.Now;

    /// <summary>
    /// The <see cref="ITableAccountant.Positions"/> from before any snapshot of the factory, or null.
    /// </summary>
    public object? TablePositions { get; } = freshness.Positions;

    /// <summary>The system time at which the factory was called.</summary>
    public DateTimeOffset StartedAt { get; set; } = DateTimeOffset.MaxValue;

    public int TagCount
    {
        get
        {
            lock (_lock) return _tags.Count;
        }
    }

    /// <summary>The values that the factory has read from other entries, whose dependencies it has too.</summary>
    public object?[] NestedValues
    {
        get
        {
            lock (_lock) return [.. _nestedValues ?? []];
        }
    }

    /// <summary>Adds a value to <see cref="NestedValues"/>, unless this is a page, and returns it.</summary>
    public T AddNestedValue<T>(T value)
    {
        if (cache is null) return value;

        lock (_lock) (_nestedValues ??= []).Add(value);
        return value;
    }

    /// <summary>Adds one dependency.</summary>
    public void Add(in Dependency dependency)
    {
        lock (_lock)
        {
            if (_tags.Count <= TagList.MaxCombinedTags) _tags.UnionWith(dependency.Tags);
            else if (dependency.Tags.Length > 0) _tags.Add(TagList.Any);
            _combined = _combined.LimitedBy(dependency);
        }
    }

    public bool HasTag(string tag)
    {
        lock (_lock) return _tags.Contains(tag);
    }

    /// <summary>Adds a tag, and drops the tags that are never removed without that one.</summary>
    public void ReplaceTags(Predicate<string> isCovered, string tag)
    {
        lock (_lock)
        {
            _tags.RemoveWhere(isCovered);
            _tags.Add(tag);
        }
    }

    /// <summary>Adds a read whose exact dependency is known only when the read has ended.</summary>
    /// <param name="worstCase">The dependency that applies unless the read is completed in time.</param>
    public PendingRead BeginRead(in Dependency worstCase)
    {
        var read = new PendingRead(this, worstCase);
        lock (_lock) _pendingReads.Add(read);
        return read;
    }

    /// <summary>Returns true at the first call for a resource, such as a database connection.</summary>
    public bool IsFirstUse(object resource)
    {
        lock (_lock) return (_usedResources ??= []).TryAdd(resource, null);
    }

    /// <summary>Returns one dependency that combines all that were added.</summary>
    public Dependency Combine()
    {
        lock (_lock)
        {
            foreach (PendingRead read in _pendingReads) Add(read.WorstCase);
            _pendingReads.Clear();
            return _combined with { Tags = [.. _tags] };
        }
    }

    /// <summary>A read that <see cref="BeginRead"/> has added.</summary>
    internal sealed class PendingRead(EntryDependencies factory, Dependency worstCase)
    {
        public Dependency WorstCase => worstCase;

        /// <summary>Replaces the worst case with the exact dependency.</summary>
        public void Complete(in Dependency dependency)
        {
            factory.Add(dependency);
            lock (factory._lock) factory._pendingReads.Remove(this);
        }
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

    /// <summary>The queries that have read the data, or null if it does not stem from a database.</summary>
    public TableReads? Reads { get; init; }

    /// <summary>Says why a result of the data is not cached or is invalidated often, or is null.</summary>
    public DependencyNotice? Notice { get; init; }

    /// <summary>Whether only the factory's own caller may receive a result of the data.</summary>
    public bool IsUnshareable => Notice is { Effect: NoticeEffect.NotCached };

    /// <inheritdoc cref="DependencyNotice" path="/param"/>
    public static Dependency Unshareable(string cause, string message) =>
        Uncacheable with { Notice = new DependencyNotice(NoticeEffect.NotCached, cause, message) };

    /// <summary>Returns these tags with the earlier expiration, the more severe notice and all reads.</summary>
    public Dependency LimitedBy(in Dependency other) => new(Tags, Math.Min(ExpiresAt, other.ExpiresAt))
    {
        Reads = TableReads.Combine(Reads, other.Reads),
        Notice = other.IsUnshareable && !IsUnshareable ? other.Notice : Notice ?? other.Notice,
    };
}
