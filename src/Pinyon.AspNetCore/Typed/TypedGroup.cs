using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Maps the keys and objects of a typed group to the text and bytes of a cache group.</summary>
internal class TypedGroup<TKey, TValue>(
    CacheGroup group, KeyFormat<TKey> keyFormat, ValueCodec<TValue> codec, TypedReader<TKey, TValue> reader)
    : ITypedGroup<TKey, TValue>
    where TKey : notnull
{
    public ICacheGroup Untyped => group;

    public ValueTask<TValue?> GetAsync(TKey key, CancellationToken cancellationToken = default) =>
        reader.GetAsync(key, loads: true, cancellationToken);

    public ValueTask<TValue?> GetIfPresentAsync(TKey key, CancellationToken cancellationToken = default) =>
        reader.GetAsync(key, loads: false, cancellationToken);

    public async ValueTask<IReadOnlyList<TypedGetResult<TKey, TValue>>> GetManyAsync(
        IReadOnlyList<TKey> keys, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        ArgumentNullException.ThrowIfNull(keys);
        return await reader.GetManyAsync(keys, cancellationToken);
    }

    public ValueTask SetAsync(
        TKey key, TValue value, TypedEntryOptions options = default, CancellationToken cancellationToken = default) =>
        group.SetAsync(ToCacheKey(key), Serialize(value, options), cancellationToken);

    public ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
        IEnumerable<KeyValuePair<TKey, TValue>> values,
        TypedEntryOptions options = default,
        CancellationToken cancellationToken = default) =>
        group.SetManyAsync(
            [.. values.Select(pair => new BatchWrite(ToCacheKey(pair.Key), Serialize(pair.Value, options)))],
            cancellationToken);

    public ValueTask<bool> RemoveAsync(TKey key, CancellationToken cancellationToken = default) =>
        group.RemoveAsync(ToCacheKey(key), cancellationToken);

    public ValueTask<IReadOnlyList<BatchRemoveResult>> RemoveManyAsync(
        IReadOnlyList<TKey> keys, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(keys);
        return group.RemoveManyAsync([.. keys.Select(ToCacheKey)], cancellationToken);
    }

    public ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default) =>
        group.RemoveByTagAsync(tag, cancellationToken);

    private CacheKey ToCacheKey(TKey key) => new(keyFormat.Format(key));

    private CacheValue Serialize(TValue value, TypedEntryOptions options)
    {
        ArgumentNullException.ThrowIfNull(value);
        value = codec.Materialize(value);
        var serialized = new CacheValue(codec.ToBytes(value), codec.TypeId, options.TimeToLive)
        {
            Tags = options.Tags,
            ContentType = codec.Shape.WrittenMediaType,
        };
        if (codec.Copy(value, serialized.Bytes).Loss is { } loss) throw new NotSupportedException(loss);
        return serialized;
    }
}

/// <summary>A typed group whose keys are strings.</summary>
internal sealed class TypedGroup<T>(
    CacheGroup group, KeyFormat<string> keyFormat, ValueCodec<T> codec, TypedReader<string, T> reader)
    : TypedGroup<string, T>(group, keyFormat, codec, reader), ITypedGroup<T>
{
    async ValueTask<IReadOnlyList<TypedGetResult<T>>> ITypedGroup<T>.GetManyAsync(
        IReadOnlyList<string> keys, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        IReadOnlyList<TypedGetResult<string, T>> results = await GetManyAsync(keys, cancellationToken);
        return [.. results.Select(static each =>
            new TypedGetResult<T> { Key = each.Key, Value = each.Value, Error = each.Error })];
    }
}
