using Pinyon.AspNetCore.Hybrid;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.AspNetCore.Serialization;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Writes the objects of a typed group. In a group with a loader, they expire like loaded ones.</summary>
/// <remarks>The writer chooses the lifetime, because an owner cannot tell such a write from an import.</remarks>
internal sealed class TypedWriter<TKey, TValue>(CacheGroup group, KeyFormat<TKey> keyFormat, ValueCodec<TValue> codec)
    where TKey : notnull
{
    /// <inheritdoc cref="TypedLoader{TKey, TValue}.EntryOptions"/>
    public Func<TKey, TValue, TypedEntryOptions>? EntryOptions { private get; init; }

    /// <summary>Finds the entities in an object, or is null if the application has no such integration.</summary>
    public IValueInspector? Inspector { private get; init; }

    public required FreshnessRule Freshness { private get; init; }

    public ValueTask SetAsync(TKey key, TValue value, TypedEntryOptions options, CancellationToken cancellationToken)
    {
        CacheKey cacheKey = keyFormat.Format(key);
        return Serialize(key, value, options) is { } serialized
            ? group.SetAsync(cacheKey, serialized, cancellationToken)
            : new(group.RemoveAsync(cacheKey, cancellationToken).AsTask());
    }

    public async ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
        IEnumerable<KeyValuePair<TKey, TValue>> values, TypedEntryOptions options, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        List<BatchWrite> writes = [];
        OrderedDictionary<int, CacheKey> removals = [];
        SortedList<int, BatchSetResult> unwritten = [];
        foreach ((int index, (TKey key, TValue value)) in values.Index())
        {
            CacheKey cacheKey = keyFormat.Format(key);
            try
            {
                if (Serialize(key, value, options) is { } serialized) writes.Add(new(cacheKey, serialized));
                else removals.Add(index, cacheKey);
            }
            catch (Exception error) when (value is not null)
            {
                var failure = new CacheException(CacheFailure.WrongType, ExceptionText.GetMessage(error), error);
                unwritten.Add(index, new() { Key = cacheKey, Error = failure });
            }
        }

        List<BatchSetResult> results = [.. await group.SetManyAsync(writes, cancellationToken)];
        if (removals.Count > 0)
        {
            var removed = await group.RemoveManyAsync([.. removals.Values], cancellationToken);
            foreach ((int index, BatchRemoveResult result) in removals.Keys.Zip(removed))
            {
                unwritten.Add(index, new() { Key = result.Key, Error = result.Error });
            }
        }

        foreach ((int index, BatchSetResult result) in unwritten) results.Insert(index, result);
        return results;
    }

    // Returns null for an object that must not be cached. The key's old entry must then be removed.
    private CacheValue? Serialize(TKey key, TValue value, TypedEntryOptions options)
    {
        ArgumentNullException.ThrowIfNull(value);
        value = codec.Materialize(value);
        var loaded = new LoadedObject<TValue>(value, EntryOptions?.Invoke(key, value) ?? default);
        bool livesLikeLoaded = options.TimeToLive is null && group.Api.Options.HasLoader;
        if (livesLikeLoaded && !loaded.IsCacheable) return null;

        ReadOnlyMemory<byte> bytes = codec.ToBytes(value);
        if (codec.Copy(value, bytes).Loss is { } loss) throw new NotSupportedException(loss);

        TimeSpan? timeToLive =
            livesLikeLoaded ? loaded.Options.TimeToLive ?? group.Api.CreateLoadedTimeToLive() : options.TimeToLive;
        var serialized = new CacheValue(bytes, codec.TypeId, timeToLive == Timeout.InfiniteTimeSpan ? null : timeToLive)
        {
            Tags = options.Tags ?? loaded.Options.Tags,
            ContentType = codec.Shape.WrittenMediaType,
        };
        return LoadedValueRead.IsTracked(group.Api.Options) ? Limit(value, serialized, livesLikeLoaded) : serialized;
    }

    private CacheValue Limit(TValue value, CacheValue serialized, bool livesLikeLoaded)
    {
        // As in HybridCache, an entity may already be old, and any commit to its table removes it.
        var reads = new EntryDependencies(cache: this, Freshness);
        Dependency source =
            Inspector?.Inspect(value, reads) is { Tags.Length: > 0 } entities ? entities : Dependency.None;

        // Any object may stem from rows. The lifetimes of the group and of its entry options do not rule that out,
        // because they do not extend the life of loaded rows either. A needless expiration costs only one load.
        if (livesLikeLoaded && reads.FindUnseenSource() is { } unseen) source = source.LimitedBy(unseen);

        long expiresAt = Math.Min(source.ExpiresAt, Freshness.GetServedUntil(source.Reads, reads.Now));
        if (expiresAt == long.MaxValue) return serialized;

        var limit = TimeSpan.FromMilliseconds(Math.Max(1, expiresAt - reads.Now));
        return serialized with
        {
            Tags = TagList.Fit([.. serialized.Tags ?? [], .. source.Tags]),
            TimeToLive = (serialized.TimeToLive ?? group.Api.Options.WrittenTimeToLive) < limit
                ? serialized.TimeToLive
                : limit,
        };
    }
}
