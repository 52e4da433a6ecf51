using Pinyon.AspNetCore.Hybrid.Calls;
using Pinyon.AspNetCore.Hybrid.Freshness;
using Pinyon.Values;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Maps the keys and objects of a typed group to the text and bytes of a cache group.</summary>
internal class TypedGroup<TKey, TValue>(
    CacheGroup group, KeyFormat<TKey> keyFormat, TypedReader<TKey, TValue> reader, TypedWriter<TKey, TValue> writer)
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
        writer.SetAsync(key, value, options, cancellationToken);

    public ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
        IEnumerable<KeyValuePair<TKey, TValue>> values,
        TypedEntryOptions options = default,
        CancellationToken cancellationToken = default) =>
        writer.SetManyAsync(values, options, cancellationToken);

    public ValueTask<bool> RemoveAsync(TKey key, CancellationToken cancellationToken = default) =>
        group.RemoveAsync(ToCacheKey(key), cancellationToken);

    public ValueTask<bool> SoftPurgeAsync(TKey key, CancellationToken cancellationToken = default) =>
        group.SoftPurgeAsync(ToCacheKey(key), cancellationToken: cancellationToken);

    public ValueTask<IReadOnlyList<BatchRemoveResult>> RemoveManyAsync(
        IReadOnlyList<TKey> keys, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(keys);
        return group.RemoveManyAsync([.. keys.Select(ToCacheKey)], cancellationToken);
    }

    public async ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        if (TagList.Validate([tag]) is { } error) throw new ArgumentException(error, nameof(tag));
        cancellationToken.ThrowIfCancellationRequested();

        // A removal that awaits its replay can fail the reads of other keys, which only a tracked group expects. The
        // replay can also remove later writes, which only a loader can restore.
        bool isReplayed = group.Api.Options.HasLoader && LoadedValueRead.IsTracked(group.Api.Options);
        if (isReplayed) await new TagRemover([group], pages: []).RemoveAsync([tag], cancellationToken);
        else await group.RemoveByTagAsync(tag, cancellationToken);
    }

    private CacheKey ToCacheKey(TKey key) => new(keyFormat.Format(key));
}

/// <summary>A typed group whose keys are strings.</summary>
internal sealed class TypedGroup<T>(
    CacheGroup group, KeyFormat<string> keyFormat, TypedReader<string, T> reader, TypedWriter<string, T> writer)
    : TypedGroup<string, T>(group, keyFormat, reader, writer), ITypedGroup<T>
{
    async ValueTask<IReadOnlyList<TypedGetResult<T>>> ITypedGroup<T>.GetManyAsync(
        IReadOnlyList<string> keys, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        IReadOnlyList<TypedGetResult<string, T>> results = await GetManyAsync(keys, cancellationToken);
        return [.. results.Select(static each => each.Error is null
            ? new TypedGetResult<T> { Key = each.Key, Value = each.Value }
            : new TypedGetResult<T> { Key = each.Key, Error = each.Error })];
    }
}
