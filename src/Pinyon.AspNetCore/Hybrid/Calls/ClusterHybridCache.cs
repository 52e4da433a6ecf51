using System.Diagnostics.Metrics;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Primitives;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.AspNetCore.L1;
using Pinyon.AspNetCore.Serialization;
using Pinyon.FrontEnds;
using Pinyon.Requests;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// Pinyon's implementation of <see cref="HybridCache"/>, with an in-process L1 cache and the cluster as L2. This class
/// serves L1 hits itself, and delegates all other calls to <see cref="HybridCacheReader"/> and
/// <see cref="HybridCacheWriter"/>.
/// </summary>
internal sealed class ClusterHybridCache : PinyonHybridCache, IDisposable
{
    private readonly CancellationTokenSource _disposed = new();
    private readonly L1Cache<string> _l1;
    private readonly HybridCallFactory _callFactory;
    private readonly HybridEventReporter _events;
    private readonly HybridCacheComponents _components;
    private readonly FactoryAuditor? _auditor;
    private readonly HybridCacheReader _reader;
    private readonly HybridCacheWriter _writer;
    private readonly EntryWatcher _watcher;

    /// <summary>The output cache, if its pages inherit the tags of this cache's entries.</summary>
    private readonly DependentPages? _pages;

    public ClusterHybridCache(CacheGroup group, PinyonHybridCacheOptions options, IServiceProvider services)
    {
        L2Cache l2 = group.Api.L2;
        group.Api.CallKinds = CallKinds.OptionalReads;
        Meter meter = services.GetRequiredService<IMeterFactory>().Create(NodeApi.MeterName);
        ILogger logger = services.GetRequiredService<ILoggerFactory>().CreateLogger("Pinyon.HybridCache");
        _events = new HybridEventReporter(
            group.Api.Options.Name, l2.Counters, l2.Analyzer, options, meter, new NonThrowingLogger(logger), l2.Time);
        var budget = new L1Budget(options.MaxLocalBytes, options.MaxLocalEntries);
        _l1 = new L1Cache<string>(group.Api, budget) { EvictedKeys = [] };
        _events.ObserveL1(budget);
        _callFactory = new HybridCallFactory(options, _events);

        var codecs = services.GetRequiredService<ValueCodecProvider>();
        var serializer = new PayloadSerializer(codecs, options.MaxPayloadBytes, options.CompressAboveBytes, _events)
        {
            FitsInL1 = _l1.CanStore,
        };
        var tiers = new TieredReader(_l1, l2, serializer, _events)
        {
            MaxOutageStaleness = EntryLifetime.ToMilliseconds(options.MaxOutageStaleness, 0),
            Freshness = FreshnessRule.Create(services, l2.EntryTime),
        };
        _components = new HybridCacheComponents(group, tiers, _events, options.MaxFactoryTime, _disposed.Token)
        {
            TracksDependencies = options.TrackDependencies,
            Notices = services.GetRequiredService<DependencyReporter>(),
            Inspector = services.GetService<IValueInspector>(),
        };

        // Until a failed removal is replayed, other instances can render pages from the entries that it concerns.
        if (options.TrackDependencies && services.GetService<DependentPages>() is { } pages && pages.Group != group)
        {
            _pages = pages;
            group.Api.Removals.TagsReplayed += (_, _) => pages.RemoveLater(PageTag);
        }

        _auditor = l2.Auditor is { } auditor ? new FactoryAuditor(auditor, codecs, _components) : null;
        _reader = new HybridCacheReader(_components, _auditor);
        _writer = new HybridCacheWriter(_components);
        _watcher = new EntryWatcher(_components, l2.AllowsL1 ? options.MaxLocalEntries : 0);
    }

    public CacheGroup Group => _components.Group;

    private string PageTag => DependentPages.GetCacheTag(Group);

    /// <summary>Returns all caches of an application that track dependencies.</summary>
    public static ClusterHybridCache[] FindTracking(IServiceProvider services) =>
    [
        .. services.GetServices<PinyonHybridCache>()
            .Concat(services.GetKeyedServices<PinyonHybridCache>(KeyedService.AnyKey))
            .OfType<ClusterHybridCache>()
            .Where(cache => cache._components.TracksDependencies),
    ];

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key,
        TState state,
        Func<TState, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        !SelectsAudit(out bool audits) && TryGetFromL1(key, options, tags, out T value, cancellationToken)
            ? new(value)
            : GetOrCreateSlowAsync(key, BindState(state, factory), options, tags, audits, cancellationToken);

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        ReadOnlySpan<char> key,
        TState state,
        Func<TState, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        !SelectsAudit(out bool audits) && TryGetFromL1(key, options, tags, out T value, cancellationToken)
            ? new(value)
            : GetOrCreateSlowAsync(key.ToString(), BindState(state, factory), options, tags, audits, cancellationToken);

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key,
        TState state,
        Func<TState, PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        !SelectsAudit(out bool audits) && TryGetFromL1(key, options, tags, out T value, cancellationToken)
            ? new(value)
            : GetOrCreateSlowAsync(key, BindState(state, factory), options, tags, audits, cancellationToken);

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        ReadOnlySpan<char> key,
        TState state,
        Func<TState, PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        !SelectsAudit(out bool audits) && TryGetFromL1(key, options, tags, out T value, cancellationToken)
            ? new(value)
            : GetOrCreateSlowAsync(key.ToString(), BindState(state, factory), options, tags, audits, cancellationToken);

    public override ValueTask<IReadOnlyDictionary<string, T>> GetOrCreateAsync<T>(
        IEnumerable<string> keys,
        PinyonBatchFactory<T> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default)
    {
        using var scope = CallerContext.Leave();
        ArgumentNullException.ThrowIfNull(keys);
        ArgumentNullException.ThrowIfNull(factory);
        ThrowIfDisposedOrCancelled(cancellationToken);
        tags = tags?.ToArray();
        Dictionary<string, T> values = new(StringComparer.Ordinal);
        HybridBatchOperation<T>? batch = null;
        foreach (string key in keys.Distinct(StringComparer.Ordinal))
        {
            if (key is null) throw new ArgumentException("The keys must not contain null.", nameof(keys));
            if (TryGetFromL1(key, options, tags, out T value, cancellationToken))
            {
                values[key] = value;
                continue;
            }

            batch ??= new HybridBatchOperation<T>(_components, _reader, factory);
            if (_callFactory.TryCreateCall(key, options, tags) is { } call)
            {
                batch.Add(call);
            }
            else if (!_callFactory.ResolveOptions(key, options).HasFlag(HybridCacheEntryFlags.DisableUnderlyingData))
            {
                batch.AddUncached(key, CreateUncachedContext(_callFactory.ResolveOptions(key, options)));
            }
        }

        if (batch is not null) return batch.RunAsync(values, cancellationToken);
        if (values.Count == 0 || _auditor?.Selects(values.Count) is not true) return new(values);

        string audited = values.Keys.ElementAt((int)(_components.Tiers.NodeTime % values.Count));
        return _auditor.AuditBatchAsync(
            values, _callFactory.TryCreateCall(audited, options, tags: null)!, factory, cancellationToken);
    }

    public override ValueTask<(bool Found, T? Value)> TryGetAsync<T>(
        string key, HybridCacheEntryOptions? options = null, CancellationToken cancellationToken = default)
        where T : default =>
        TryGetFromL1(key, options, tags: null, out T value, cancellationToken) ? new((true, value))
        : TryCreateCall(key, options, null, cancellationToken) is { } call
            ? _reader.TryGetAsync<T>(call, cancellationToken)
        : default;

    public override ValueTask SetAsync<T>(
        string key,
        T value,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        TryCreateCall(key, options, tags, CancellationToken.None) is { } call
            ? _writer.SetAsync(call, value, cancellationToken)
            : default;

    public override ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default)
    {
        // Cancellation ends only the wait for a removal, because the caller has already changed its data.
        ArgumentNullException.ThrowIfNull(key);
        return TryCreateCall(key, null, null, CancellationToken.None) is { } call
            ? _writer.RemoveAsync(call, cancellationToken)
            : default;
    }

    public override ValueTask RemoveAsync(IEnumerable<string> keys, CancellationToken cancellationToken = default) =>
        WaitAsync(() => BatchRemover.RemoveAsync(Group, [.. keys ?? []], RemoveAsync), cancellationToken);

    public override ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default)
    {
        if (_pages is not null || string.IsNullOrEmpty(tag)) return RemoveByTagAsync([tag], cancellationToken);

        ThrowIfDisposedOrCancelled(CancellationToken.None);
        return new(RemoveTagsAsync([tag], cancellationToken));
    }

    public override ValueTask RemoveByTagAsync(IEnumerable<string> tags, CancellationToken cancellationToken = default)
    {
        ThrowIfDisposedOrCancelled(CancellationToken.None);
        string[] names = [.. (tags ?? []).Where(tag => !string.IsNullOrEmpty(tag))];
        return names.Length == 0
            ? default
            : WaitAsync(() => RemoveTagsAsync(names, CancellationToken.None), cancellationToken);
    }

    /// <summary>Reports the events of tags that were removed from this cache.</summary>
    public void ReportRemoved(string[] tags)
    {
        foreach (string tag in tags) _events.Report(HybridCacheEventKind.Cleared, tag, [tag]);
    }

    public override ValueTask ExpireAsync(string key, CancellationToken cancellationToken = default) =>
        TryCreateCall(key, null, null, CancellationToken.None) is { } call
            ? _writer.ExpireAsync(call, cancellationToken)
            : default;

    public override ValueTask ClearAsync(bool allowFailSafe = true, CancellationToken cancellationToken = default)
    {
        if (!allowFailSafe) return RemoveByTagAsync(EntryTagValidator.WildcardTag, cancellationToken);

        ThrowIfDisposedOrCancelled(CancellationToken.None);
        if (_pages is null) return _writer.ExpireAllAsync(cancellationToken);
        return WaitAsync(
            () => IncludePagesAsync(_writer.ExpireAllAsync(default).AsTask(), [PageTag]), cancellationToken);
    }

    public override async ValueTask<IChangeToken> GetChangeTokenAsync(
        string key, IEnumerable<string>? tags = null, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        HybridCall call = TryCreateCall(key, options: null, tags, cancellationToken)
            ?? throw new ArgumentException("A key must have 1 to MaxKeyLength characters.", nameof(key));
        return await _watcher.WatchAsync(call.Key, call.Tags ?? [], cancellationToken);
    }

    public void Dispose()
    {
        // Ignore repeated calls. The dependency injection container disposes this instance once for each service type
        // under which it was resolved.
        if (_disposed.IsCancellationRequested) return;

        _l1.Dispose();
        _disposed.Cancel();
    }

    // Binds the state argument to a factory. The lambda is in this separate method so that GetOrCreateAsync does not
    // allocate a closure on a cache hit.
    private static Func<PinyonEntryContext, CancellationToken, ValueTask<T>> BindState<TState, T>(
        TState state, Func<TState, CancellationToken, ValueTask<T>> factory) => (_, token) => factory(state, token);

    private static Func<PinyonEntryContext, CancellationToken, ValueTask<T>> BindState<TState, T>(
        TState state, Func<TState, PinyonEntryContext, CancellationToken, ValueTask<T>> factory) =>
        (context, token) => factory(state, context, token);

    private async Task RemoveTagsAsync(string[] tags, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        if (tags.Contains(EntryTagValidator.WildcardTag))
        {
            await IncludePagesAsync(Group.Api.Removals.ClearAsync(cancellationToken), [PageTag, .. tags]);
        }
        else
        {
            var remover = new TagRemover([Group], _pages is null ? [] : [_pages.Group]);
            await remover.RemoveAsync(Array.ConvertAll(tags, KeyNormalizer.ToTag), cancellationToken);
        }

        ReportRemoved(tags);
    }

    private Task IncludePagesAsync(Task entries, string[] pageTags) =>
        _pages?.RemoveAfterAsync(entries, pageTags) ?? entries;

    // Cancellation ends only the wait for the removals, because the caller has already changed its data.
    private async ValueTask WaitAsync(Func<Task> startRemovals, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        Task removals = startRemovals();
        await removals.CompletesWithinAsync(Timeout.InfiniteTimeSpan, _components.Time, cancellationToken);
        await removals;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryGetFromL1<T>(
        ReadOnlySpan<char> key,
        HybridCacheEntryOptions? options,
        IEnumerable<string>? tags,
        out T value,
        CancellationToken cancellationToken)
    {
        value = default!;
        L1Entry? hit = _l1.FindHit(new L1Key(MemoryMarshal.AsBytes(key)), out _);
        if (hit is not HybridEntry<T> entry || cancellationToken.IsCancellationRequested) return false;
        if (FactoryScope.Dependencies is not null) return false; // The slow path records the dependency.
        if (!_callFactory.CanReadL1(entry.Key, options)) return false;
        // For speed, count the hit before copying the value. Counting is an atomic increment, and after the copy it
        // would stall the CPU until the copy's memory writes have completed.
        _events.Report(HybridCacheEventKind.LocalHit, entry.Key, tags);
        return entry.TryRead(out value);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ValueTask<T> GetOrCreateSlowAsync<T>(
        string key,
        Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        PinyonEntryOptions? options,
        IEnumerable<string>? tags,
        bool audits,
        CancellationToken cancellationToken)
    {
        using var scope = CallerContext.Leave();
        HybridCall? call = TryCreateCall(key, options, tags, cancellationToken);
        if (call is not null) return _reader.GetOrCreateAsync(call, factory, audits, cancellationToken);
        options = _callFactory.ResolveOptions(key, options);
        return options.HasFlag(HybridCacheEntryFlags.DisableUnderlyingData)
            ? default
            : factory(CreateUncachedContext(options), cancellationToken);
    }

    // Returns the context for a factory whose key is invalid. An entry that is built from its result is not cached.
    private PinyonEntryContext CreateUncachedContext(PinyonEntryOptions options)
    {
        EntryDependencies? outer = _components.BeginNestedRead();
        outer?.Add(Dependency.Uncacheable);
        return new PinyonEntryContext(options) { Dependencies = outer };
    }

    private HybridCall? TryCreateCall(
        string key, PinyonEntryOptions? options, IEnumerable<string>? tags, CancellationToken cancellationToken)
    {
        ThrowIfDisposedOrCancelled(cancellationToken);
        return _callFactory.TryCreateCall(key, options, tags);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool SelectsAudit(out bool audits) => audits = _auditor is not null && _auditor.Selects();

    private void ThrowIfDisposedOrCancelled(CancellationToken cancellationToken)
    {
        ObjectDisposedException.ThrowIf(_disposed.IsCancellationRequested, typeof(HybridCache));
        cancellationToken.ThrowIfCancellationRequested();
    }
}
