using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using Microsoft.Extensions.Primitives;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.Hybrid.Tiers;
using Pinyon.AspNetCore.Serialization;
using Pinyon.FrontEnds;
using Pinyon.NearCaching;

namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>Offers the invalidation of L1 entries to other caches, as <see cref="IChangeToken"/>.</summary>
/// <remarks>
/// A watch is like an L1 copy without a value. A key without an entry gets an <see cref="EntryMarker"/>, and a tag is
/// watched through a marker that has only that tag. A periodic check keeps the read leases in use, has the owners
/// confirm the watches whose slots have moved, and runs the callbacks.
/// </remarks>
/// <param name="components">The components of the cache.</param>
/// <param name="maxWatches">The most keys and tags that are watched. Near the limit, the oldest watches change.</param>
internal sealed class EntryWatcher(HybridCacheComponents components, int maxWatches)
{
    /// <summary>The first byte of the key of a tag's marker. No other key has it, because UTF-8 never does.</summary>
    private const byte TagKeyPrefix = 0xFE;

    private const int MaxConcurrentConfirmations = 64;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private readonly TieredReader _tiers = components.Tiers;
    private readonly ConcurrentDictionary<CacheKey, Watch> _watches = new();
    private bool _isChecking;

    /// <summary>
    /// The token for entries that cannot be watched. It has changed, but its callbacks run only at the next check,
    /// because <c>ChangeToken.OnChange</c> would otherwise recurse without end.
    /// </summary>
    private Watch _changed = new(request: default, changeToken: null, components.Tiers);

    public async Task<IChangeToken> WatchAsync(CacheKey key, string[] tags, CancellationToken cancellationToken)
    {
        if (!Interlocked.Exchange(ref _isChecking, true)) _tiers.L2.Tasks.RunWithoutContext(CheckPeriodicallyAsync);
        IEnumerable<Task<IChangeToken>> tagWatches = tags.Select(KeyNormalizer.ToTag).Select(tag =>
            WatchEntryAsync(new((byte[])[TagKeyPrefix, .. Encoding.UTF8.GetBytes(tag)]), [tag], cancellationToken));
        IChangeToken[] tokens = await Task.WhenAll(tagWatches.Append(WatchEntryAsync(key, [], cancellationToken)));
        return tokens is [var only] ? only : new AnyChangeToken(tokens);
    }

    private async Task<IChangeToken> WatchEntryAsync(CacheKey key, string[] tags, CancellationToken cancellationToken)
    {
        if (_watches.TryGetValue(key, out Watch? known))
        {
            await ConfirmAsync(known).WaitAsync(cancellationToken);
            if (!known.HasChanged) return known;
            End(known);
        }

        if (_watches.Count >= maxWatches) return _changed;
        if (await TryCreateAsync(key, tags, cancellationToken) is not { } created) return _changed;
        return _watches.GetOrAdd(key, created);
    }

    private async Task<Watch?> TryCreateAsync(CacheKey key, string[] tags, CancellationToken cancellationToken)
    {
        var request = new L2Request(key, IsForL1: true) { IsRepeated = true };
        try
        {
            long sentAt = _tiers.Now;
            L2Result result = await _tiers.L2.ReadAsync(request, cancellationToken);
            EntryMarker? expired = result.IsExpired ? EntryMarker.TryRead(result, _tiers.Now) : null;
            if (result.Entry is null || expired is not null)
            {
                var lifetime = new EntryLifetime(TimeSpan.MillisecondsPerHour, tags, ReloadInfo: null);
                CacheValue marker = EntryMarker.CreateValue(EntryMarker.AnyType, lifetime);
                var condition = expired is null ? WriteCondition.IfAbsent : WriteCondition.IfVersion(expired.Version);
                await components.Group.TrySetAsync(key, marker, condition, cancellationToken);
                result = await _tiers.L2.ReadAsync(request, cancellationToken);
            }

            if (result is not { Entry: { } entry, ChangeToken: { } changeToken, IsExpired: false }) return null;

            // An entry that is already too old counts as missing, so its token changes with the next load.
            TableReads? reads = FindReads(entry, sentAt);
            bool isServed = sentAt < await _tiers.Freshness.GetServedUntilAsync(reads, sentAt, cancellationToken);
            return new Watch(request with { Copy = (entry.Version, entry.Flags) }, changeToken, _tiers)
            {
                Reads = isServed ? reads : null,
            };
        }
        catch (CacheException exception)
        {
            components.Events.Report(HybridCacheEventKind.ClusterFailed, key.ToString(), exception: exception);
            ulong version = _tiers.L2.NextVersion();
            return new Watch(request, _tiers.L2.CreateChangeToken(key, version, tags, _tiers.NodeTime), _tiers);
        }
    }

    private TableReads? FindReads(in CacheEntry entry, long sentAt) =>
        components.TracksDependencies
        && PayloadHeader.TryRead(entry.Bytes, out PayloadHeader header, out _)
        && header is { IsMarker: false, ReloadInfo: { IsStale: false, Reads: { } reads } }
            ? reads.Shift(sentAt + TimeMath.ToMilliseconds(entry.TimeToLive))
            : null;

    private async Task CheckPeriodicallyAsync()
    {
        while (true)
        {
            await Task.Delay(CheckInterval, components.Time, components.Disposed);
            Interlocked.Exchange(ref _changed, new Watch(request: default, changeToken: null, _tiers)).End();
            IEnumerable<Watch> watches = _watches.Select(static pair => pair.Value);
            int excess = _watches.Count - (maxWatches - (maxWatches / 8));
            foreach (Watch oldest in watches.OrderBy(static watch => watch.CreatedAt).Take(excess)) End(oldest);

            foreach (Watch[] batch in watches.Where(static watch => !watch.IsCurrent).Chunk(MaxConcurrentConfirmations))
            {
                await Task.WhenAll(batch.Select(ConfirmAsync));
            }
        }
    }

    // Renews the change token of a watch if the owner still has the same entry, and otherwise ends the watch.
    private async Task ConfirmAsync(Watch watch)
    {
        if (watch.IsCurrent) return;
        try
        {
            L2Result result = await _tiers.L2.ReadAsync(watch.Request, components.Disposed);
            if (result is { Entry: not null, HasValue: false, IsExpired: false, ChangeToken: { } renewed })
            {
                watch.ChangeToken = renewed;
            }
        }
        catch (CacheException)
        {
            // The watch ends below, unless it may be used in an outage.
        }

        if (watch.HasChanged) End(watch);
    }

    private void End(Watch watch)
    {
        if (_watches.TryRemove(new(watch.Request.Key, watch))) watch.End();
    }

    [SuppressMessage("Design", "CA1001", Justification = "The source has no timer, and callers keep using its token.")]
    private sealed class Watch(L2Request request, EntryChangeToken? changeToken, TieredReader tiers) : IChangeToken
    {
        private readonly CancellationTokenSource _callbacks = new();
        private volatile bool _hasChanged = changeToken is null;

        public L2Request Request => request;

        public long CreatedAt { get; } = tiers.NodeTime;

        public EntryChangeToken ChangeToken { get; set; } = changeToken!;

        /// <inheritdoc cref="HybridEntry.Reads"/>
        public TableReads? Reads { get; init; }

        /// <summary>Whether the entry counts as unchanged. A confirmation can make this true again.</summary>
        public bool IsCurrent => !_hasChanged
            && (ChangeToken.IsValid(tiers.NodeTime, tiers.Now) || tiers.IsUsableInOutage(ChangeToken))
            && (Reads is null || tiers.Freshness.Allows(Reads, tiers.Now));

        public bool HasChanged
        {
            get
            {
                if (!IsCurrent) _hasChanged = true;
                return _hasChanged;
            }
        }

        // Callbacks run after the change. If this stayed true, ChangeToken.OnChange would drop them as already run.
        public bool ActiveChangeCallbacks => !HasChanged;

        public IDisposable RegisterChangeCallback(Action<object?> callback, object? state) =>
            _callbacks.Token.UnsafeRegister(callback, state);

        public void End()
        {
            _hasChanged = true;
            using AsyncFlowControl suppressedFlow = ExecutionContext.SuppressFlow();
            tiers.L2.Tasks.Defer(_callbacks.Cancel);
        }
    }

    /// <summary>
    /// Combines tokens. Unlike <see cref="CompositeChangeToken"/>, it leaves no callback on a tag's long-lived token
    /// after its own registration is disposed.
    /// </summary>
    private sealed class AnyChangeToken(IChangeToken[] tokens) : IChangeToken
    {
        public bool HasChanged => Array.Exists(tokens, static token => token.HasChanged);

        public bool ActiveChangeCallbacks => !HasChanged;

        public IDisposable RegisterChangeCallback(Action<object?> callback, object? state)
        {
            bool isCalled = false;
            return new Registrations(Array.ConvertAll(tokens, token => token.RegisterChangeCallback(CallOnce, state)));

            void CallOnce(object? argument)
            {
                if (!Interlocked.Exchange(ref isCalled, true)) callback(argument);
            }
        }
    }

    private sealed class Registrations(IDisposable[] registrations) : IDisposable
    {
        public void Dispose() => Array.ForEach(registrations, static registration => registration.Dispose());
    }
}
