using System.Diagnostics.Metrics;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Pinyon.AspNetCore.Hybrid.Levels;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Groups;
using Pinyon.Observation;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>
/// Pinyon's implementation of <see cref="HybridCache"/>, with an in-process L1 cache and the cluster as L2. This class
/// serves L1 hits itself, and delegates all other calls to <see cref="HybridReads"/> and <see cref="HybridWrites"/>.
/// </summary>
internal sealed class ClusterHybridCache : PinyonHybridCache, IDisposable
{
    /// <summary>The maximum number of keys or tags that one batch removal processes concurrently.</summary>
    private const int MostRemovals = 64;

    private static readonly TimeSpan SweepInterval = TimeSpan.FromSeconds(10);

    private readonly CancellationTokenSource _disposed = new();
    private readonly FirstLevel _first;
    private readonly CoarseTime _time;
    private readonly CallRules _rules;
    private readonly HybridEvents _events;
    private readonly HybridReads _reads;
    private readonly HybridWrites _writes;
    private readonly ITimer _sweep;

    public ClusterHybridCache(Group group, PinyonHybridCacheOptions options, IServiceProvider services)
    {
        SecondLevel second = group.AsSecondLevel();
        Meter meter = services.GetRequiredService<IMeterFactory>().Create(NodeMeter.Name);
        ILogger logger = services.GetRequiredService<ILoggerFactory>().CreateLogger("Pinyon.HybridCache");
        _events = new HybridEvents(
            group.Name, second.Counters, options, meter, new QuietLogger(logger), second.Node.Time);
        _first = new FirstLevel(options, _events);
        _rules = new CallRules(options, _events);
        _time = new CoarseTime(second.Node.Time, second.Node.TimeProvider);

        var payloads = new Payloads(services.GetRequiredService<ValueCodecs>(), options.MaximumPayloadBytes, _events);
        var levels = new BothLevels(_first, second, payloads, _events);
        var parts = new HybridParts(levels, _events, options.MaximumFactoryTime, _disposed.Token);
        _reads = new HybridReads(parts);
        _writes = new HybridWrites(parts);
        using AsyncFlowControl ofNoRequest = ExecutionContext.SuppressFlow();
        _sweep = parts.Time.CreateTimer(_ => Sweep(levels.Now), state: null, SweepInterval, SweepInterval);
    }

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key,
        TState state,
        Func<TState, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        TryHit(_first.Find(key), options, tags, out T value, cancellationToken)
            ? new(value)
            : MissAsync(key, Bind(state, factory), options, tags, cancellationToken);

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        ReadOnlySpan<char> key,
        TState state,
        Func<TState, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        TryHit(_first.Find(key), options, tags, out T value, cancellationToken)
            ? new(value)
            : MissAsync(key.ToString(), Bind(state, factory), options, tags, cancellationToken);

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        string key,
        TState state,
        Func<TState, PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        TryHit(_first.Find(key), options, tags, out T value, cancellationToken)
            ? new(value)
            : MissAsync(key, Bind(state, factory), options, tags, cancellationToken);

    public override ValueTask<T> GetOrCreateAsync<TState, T>(
        ReadOnlySpan<char> key,
        TState state,
        Func<TState, PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        TryHit(_first.Find(key), options, tags, out T value, cancellationToken)
            ? new(value)
            : MissAsync(key.ToString(), Bind(state, factory), options, tags, cancellationToken);

    public override ValueTask<(bool Found, T? Value)> TryGetAsync<T>(
        string key, HybridCacheEntryOptions? options = null, CancellationToken cancellationToken = default)
        where T : default =>
        TryHit(_first.Find(key), options, tags: null, out T value, cancellationToken) ? new((true, value))
        : Begin(key, options, null, cancellationToken) is { } call ? _reads.TryGetAsync<T>(call, cancellationToken)
        : default;

    public override ValueTask SetAsync<T>(
        string key,
        T value,
        HybridCacheEntryOptions? options = null,
        IEnumerable<string>? tags = null,
        CancellationToken cancellationToken = default) =>
        Begin(key, options, tags, cancellationToken) is { } call
            ? _writes.SetAsync(call, value, cancellationToken)
            : default;

    public override ValueTask RemoveAsync(string key, CancellationToken cancellationToken = default) =>
        Begin(key, null, null, cancellationToken) is { } call ? _writes.RemoveAsync(call, cancellationToken) : default;

    public override ValueTask RemoveAsync(IEnumerable<string> keys, CancellationToken cancellationToken = default) =>
        RemoveEachAsync(keys, key => RemoveAsync(key, cancellationToken));

    public override ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default)
    {
        ThrowIfEnded(cancellationToken);
        return string.IsNullOrEmpty(tag) ? default : _writes.RemoveByTagAsync(tag, cancellationToken);
    }

    public override ValueTask RemoveByTagAsync(
        IEnumerable<string> tags, CancellationToken cancellationToken = default) =>
        RemoveEachAsync(tags, tag => RemoveByTagAsync(tag, cancellationToken));

    public override ValueTask ExpireAsync(string key, CancellationToken cancellationToken = default) =>
        Begin(key, null, null, cancellationToken) is { } call ? _writes.ExpireAsync(call, cancellationToken) : default;

    public override ValueTask ClearAsync(bool allowFailSafe = true, CancellationToken cancellationToken = default)
    {
        if (!allowFailSafe) return RemoveByTagAsync(HybridWrites.EveryTag, cancellationToken);

        ThrowIfEnded(cancellationToken);
        return _writes.ExpireAllAsync(cancellationToken);
    }

    public void Dispose()
    {
        // The container disposes this instance once for each service type under which it was resolved.
        if (_disposed.IsCancellationRequested) return;

        _sweep.Dispose();
        _first.Close();
        _disposed.Cancel();
    }

    // The lambdas are created in separate methods, so that the callers do not allocate a closure on a cache hit.
    private static Func<PinyonEntryContext, CancellationToken, ValueTask<T>> Bind<TState, T>(
        TState state, Func<TState, CancellationToken, ValueTask<T>> factory) => (_, token) => factory(state, token);

    private static Func<PinyonEntryContext, CancellationToken, ValueTask<T>> Bind<TState, T>(
        TState state, Func<TState, PinyonEntryContext, CancellationToken, ValueTask<T>> factory) =>
        (context, token) => factory(state, context, token);

    private static async ValueTask RemoveEachAsync(IEnumerable<string>? names, Func<string, ValueTask> remove)
    {
        foreach (string[] some in (names ?? []).Chunk(MostRemovals))
        {
            await Task.WhenAll(some.Select(async name => await remove(name)));
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryHit<T>(
        LocalEntry? entry,
        HybridCacheEntryOptions? options,
        IEnumerable<string>? tags,
        out T value,
        CancellationToken cancellationToken)
    {
        value = default!;
        if (entry is not LocalValue<T> typed || cancellationToken.IsCancellationRequested) return false;
        if (!entry.IsHit(_time.Latest) || !_rules.ReadsLocal(entry.Key, options)) return false;
        // Count the hit before copying the value. In the opposite order, the atomic increment would stall until the
        // copy's writes have completed.
        _events.Note(HybridEventKind.LocalHit, entry.Key, tags);
        return typed.TryRead(out value);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private ValueTask<T> MissAsync<T>(
        string key,
        Func<PinyonEntryContext, CancellationToken, ValueTask<T>> factory,
        PinyonEntryOptions? options,
        IEnumerable<string>? tags,
        CancellationToken cancellationToken)
    {
        HybridCall? call = Begin(key, options, tags, cancellationToken);
        if (call is not null) return _reads.GetOrCreateAsync(call, factory, cancellationToken);
        options = _rules.OptionsOf(key, options);
        return options.Has(HybridCacheEntryFlags.DisableUnderlyingData)
            ? default
            : factory(new PinyonEntryContext(options), cancellationToken);
    }

    private HybridCall? Begin(
        string key, PinyonEntryOptions? options, IEnumerable<string>? tags, CancellationToken cancellationToken)
    {
        ThrowIfEnded(cancellationToken);
        return _rules.CallOf(key, options, tags);
    }

    private void ThrowIfEnded(CancellationToken cancellationToken)
    {
        ObjectDisposedException.ThrowIf(_disposed.IsCancellationRequested, typeof(HybridCache));
        cancellationToken.ThrowIfCancellationRequested();
    }

    private void Sweep(long now)
    {
        _time.Align();
        _first.Sweep(now);
    }
}
