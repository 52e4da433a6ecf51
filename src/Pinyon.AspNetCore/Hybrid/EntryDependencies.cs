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
/// <param name="cache">Identifies the <c>HybridCache</c> or the loader that runs, or is null for a page.</param>
/// <param name="freshness">Provides the clock by which entries expire, and the state of the tables.</param>
internal sealed class EntryDependencies(object? cache, FreshnessRule freshness)
{
    private static readonly DependencyNotice UnseenSource = new(
        NoticeEffect.ShortLives,
        "unseen_source",
        "Pinyon saw neither a query nor an HTTP request while the value was created, so it may stem from rows whose "
        + "changes would not invalidate it. Query a registered context inside the factory or page. If the value does "
        + "not stem from the database, give its call or policy an expiration or tags, or set IgnoreDependencies.");

    private readonly OrderedLock _lock = new();
    private readonly SortedSet<string> _tags = new(StringComparer.Ordinal);
    private readonly HashSet<PendingRead> _pendingReads = [];
    private ConditionalWeakTable<object, object?>? _usedResources;
    private List<object?>? _nestedValues;

    /// <summary>The combination of all added dependencies, apart from their tags.</summary>
    private Dependency _combined = Dependency.None;

    /// <summary>The value of <see cref="Now"/> when the factory was called, or null before.</summary>
    private long? _calledAt;

    public object? Cache => cache;

    public FreshnessRule Freshness => freshness;

    /// <summary>The current time, on the clock of <see cref="Dependency.ExpiresAt"/>.</summary>
    public long Now => freshness.Clock.Now;

    /// <summary>
    /// The <see cref="ITableAccountant.Positions"/> from before any snapshot of the factory, or null.
    /// </summary>
    public object? TablePositions { get; } = freshness.Positions;

    /// <summary>The system time at which the factory was called.</summary>
    public DateTimeOffset StartedAt { get; private set; } = DateTimeOffset.MaxValue;

    public int TagCount
    {
        get
        {
            using (_lock.Enter()) return _tags.Count;
        }
    }

    /// <summary>The values that the factory has read from other entries, whose dependencies it has too.</summary>
    public object?[] NestedValues
    {
        get
        {
            using (_lock.Enter()) return [.. _nestedValues ?? []];
        }
    }

    /// <summary>Records that the factory, or a nested factory for the same key, is being called.</summary>
    public void OnCall()
    {
        StartedAt = TimeProvider.System.GetUtcNow();
        _calledAt ??= Now;
    }

    /// <summary>Adds a value to <see cref="NestedValues"/>, unless this is a page, and returns it.</summary>
    public T AddNestedValue<T>(T value)
    {
        if (cache is null) return value;

        using (_lock.Enter()) (_nestedValues ??= []).Add(value);
        return value;
    }

    /// <summary>Adds one dependency.</summary>
    public void Add(in Dependency dependency)
    {
        using (_lock.Enter())
        {
            if (_tags.Count <= TagList.MaxCombinedTags) _tags.UnionWith(dependency.Tags);
            else if (dependency.Tags.Length > 0) _tags.Add(TagList.Any);
            _combined = _combined.LimitedBy(dependency);
        }
    }

    public bool HasTag(string tag)
    {
        using (_lock.Enter()) return _tags.Contains(tag);
    }

    /// <summary>Adds a tag, and drops the tags that are never removed without that one.</summary>
    public void ReplaceTags(Predicate<string> isCovered, string tag)
    {
        using (_lock.Enter())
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
        using (_lock.Enter()) _pendingReads.Add(read);
        return read;
    }

    /// <summary>Returns true at the first call for a resource, such as a database connection.</summary>
    public bool IsFirstUse(object resource)
    {
        using (_lock.Enter()) return (_usedResources ??= []).TryAdd(resource, null);
    }

    /// <summary>Returns one dependency that combines all that were added.</summary>
    public Dependency Combine()
    {
        using (_lock.Enter())
        {
            foreach (PendingRead read in _pendingReads) Add(read.WorstCase);
            _pendingReads.Clear();
            return _combined with { Tags = [.. _tags] };
        }
    }

    /// <summary>
    /// Returns a dependency that stands for a query of unknown tables at the factory's start, if the factory has shown
    /// no source of its value. Returns null if it has, or if the <see cref="FreshnessRule"/> has no such limit.
    /// </summary>
    /// <remarks>
    /// Such a factory may have awaited a batch loader, used a row that its request has read, or used an untraced
    /// driver. An entry that it has read counts only with its queries, so that a hit and a miss have the same effect.
    /// </remarks>
    public Dependency? FindUnseenSource() =>
        freshness.LimitsUnseenSources && Combine() is { Reads: null, HasHttpRequest: false }
            ? Dependency.None with { Reads = new TableReads(_calledAt ?? Now, Stamps: []), Notice = UnseenSource }
            : null;

    /// <summary>A read that <see cref="BeginRead"/> has added.</summary>
    internal sealed class PendingRead(EntryDependencies factory, Dependency worstCase)
    {
        public Dependency WorstCase => worstCase;

        /// <summary>Replaces the worst case with the exact dependency.</summary>
        public void Complete(in Dependency dependency)
        {
            factory.Add(dependency);
            using (factory._lock.Enter()) factory._pendingReads.Remove(this);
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

    /// <summary>Whether the factory has itself sent an HTTP request for the data.</summary>
    public bool HasHttpRequest { get; init; }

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
        HasHttpRequest = HasHttpRequest || other.HasHttpRequest,
        Notice = other.IsUnshareable && !IsUnshareable ? other.Notice : Notice ?? other.Notice,
    };
}
