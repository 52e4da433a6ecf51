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
    /// <summary>The life of an object that must not be cached, but must still replace the key's old entry.</summary>
    private static readonly TimeSpan MinTimeToLive = TimeSpan.FromMilliseconds(1);

    /// <inheritdoc cref="TypedLoader{TKey, TValue}.EntryOptions"/>
    public Func<TKey, TValue, TypedEntryOptions>? EntryOptions { private get; init; }

    /// <summary>Finds the entities in an object, or is null if the application has no such integration.</summary>
    public IValueInspector? Inspector { private get; init; }

    public required FreshnessRule Freshness { private get; init; }

    public ValueTask SetAsync(TKey key, TValue value, TypedEntryOptions options, CancellationToken cancellationToken) =>
        group.SetAsync(keyFormat.Format(key), Serialize(key, value, options), cancellationToken);

    public async ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
        IEnumerable<KeyValuePair<TKey, TValue>> values, TypedEntryOptions options, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        List<BatchWrite> writes = [];
        List<(int Index, BatchSetResult Result)> failures = [];
        foreach ((int index, (TKey key, TValue value)) in values.Index())
        {
            CacheKey cacheKey = keyFormat.Format(key);
            try
            {
                writes.Add(new(cacheKey, Serialize(key, value, options)));
            }
            catch (Exception error) when (value is not null)
            {
                var failure = new CacheException(CacheFailure.WrongType, ExceptionText.GetMessage(error), error);
                failures.Add((index, new() { Key = cacheKey, Error = failure }));
            }
        }

        List<BatchSetResult> results = [.. await group.SetManyAsync(writes, cancellationToken)];
        foreach ((int index, BatchSetResult failure) in failures) results.Insert(index, failure);
        return results;
    }

    private CacheValue Serialize(TKey key, TValue value, TypedEntryOptions options)
    {
        ArgumentNullException.ThrowIfNull(value);
        value = codec.Materialize(value);
        ReadOnlyMemory<byte> bytes = codec.ToBytes(value);
        if (codec.Copy(value, bytes).Loss is { } loss) throw new NotSupportedException(loss);

        TimeSpan? timeToLive = options.TimeToLive ?? GetLoadedTimeToLive(key, value);
        var serialized = new CacheValue(bytes, codec.TypeId, timeToLive == Timeout.InfiniteTimeSpan ? null : timeToLive)
        {
            Tags = options.Tags,
            ContentType = codec.Shape.WrittenMediaType,
        };
        return LoadedValueRead.IsTracked(group.Api.Options) ? LimitByEntities(value, serialized) : serialized;
    }

    private TimeSpan? GetLoadedTimeToLive(TKey key, TValue value)
    {
        if (!group.Api.Options.HasLoader) return null;
        var loaded = new LoadedObject<TValue>(value, EntryOptions?.Invoke(key, value) ?? default);
        return loaded.IsCacheable ? loaded.Options.TimeToLive ?? group.Api.CreateLoadedTimeToLive() : MinTimeToLive;
    }

    // As in HybridCache, an entity may already be old, and any commit to its table removes it.
    private CacheValue LimitByEntities(TValue value, CacheValue serialized)
    {
        var reads = new EntryDependencies(cache: this, Freshness);
        if (Inspector?.Inspect(value, reads) is not { Tags.Length: > 0 } entities) return serialized;

        long expiresAt = Math.Min(entities.ExpiresAt, Freshness.GetServedUntil(entities.Reads, reads.Now));
        var limit = TimeSpan.FromMilliseconds(Math.Max(1, expiresAt - reads.Now));
        return serialized with
        {
            Tags = TagList.Fit([.. serialized.Tags ?? [], .. entities.Tags]),
            TimeToLive = (serialized.TimeToLive ?? group.Api.Options.WrittenTimeToLive) < limit
                ? serialized.TimeToLive
                : limit,
        };
    }
}
