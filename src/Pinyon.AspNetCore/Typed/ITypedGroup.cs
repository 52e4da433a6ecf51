namespace Pinyon;

/// <summary>A strongly typed view of a cache group that serializes and deserializes its values.</summary>
/// <typeparam name="TKey">The type of the keys, which the group stores as text.</typeparam>
/// <typeparam name="TValue">
/// The type of the cached objects. A missing value is null, so a value type must be nullable, as in <c>decimal?</c>.
/// </typeparam>
/// <remarks>
/// <para>
/// A repeated read is served from this process's memory until the entry is written, removed or expired. Callers share
/// an immutable object, and each receives its own copy of a mutable one.
/// </para>
/// <para>
/// Values are stored exactly as the serializer writes them (JSON by default), so clients in other languages can read
/// them. An entry's flags identify its type, and an entry of another type is a miss. So is an entry whose type had
/// other members, even one that you have set; if its value must remain readable, use a new type and new keys. An entry
/// with flags below 65,536 is read as <typeparamref name="TValue"/>, without regard to the case of JSON names, and is
/// an error if it has an object of which no property matches a member. Serializer exceptions propagate to the caller,
/// except that a batch reports them for their keys, as <see cref="CacheFailure.WrongType"/>.
/// </para>
/// </remarks>
public interface ITypedGroup<TKey, TValue>
    where TKey : notnull
{
    /// <summary>The underlying cache group, whose values are bytes. Use it to remove a prefix, for example.</summary>
    ICacheGroup Untyped { get; }

    /// <inheritdoc cref="ICacheGroup.GetAsync"/>
    ValueTask<TValue?> GetAsync(TKey key, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ICacheGroup.GetIfPresentAsync"/>
    ValueTask<TValue?> GetIfPresentAsync(TKey key, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ICacheGroup.GetManyAsync"/>
    ValueTask<IReadOnlyList<TypedGetResult<TKey, TValue>>> GetManyAsync(
        IReadOnlyList<TKey> keys, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ICacheGroup.SetAsync"/>
    /// <remarks>
    /// In a group with a loader, the object has the lifetime and the tags of a loaded one by default, and the key is
    /// removed if such an object would not be cached. With <c>AddEntityFrameworkCore</c>, the default lifetime is at
    /// most <c>MaxStaleness</c>. An object that contains an entity then always lives for at most five seconds, and a
    /// commit to the entity's table removes it.
    /// </remarks>
    ValueTask SetAsync(
        TKey key, TValue value, TypedEntryOptions options = default, CancellationToken cancellationToken = default);

    /// <summary>Stores several objects, with one request to each owner. The batch is not atomic.</summary>
    /// <returns>One result for each element of <paramref name="values"/>, in the same order.</returns>
    ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
        IEnumerable<KeyValuePair<TKey, TValue>> values,
        TypedEntryOptions options = default,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ICacheGroup.RemoveAsync"/>
    ValueTask<bool> RemoveAsync(TKey key, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ICacheGroup.RemoveManyAsync"/>
    ValueTask<IReadOnlyList<BatchRemoveResult>> RemoveManyAsync(
        IReadOnlyList<TKey> keys, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ICacheGroup.RemoveByTagAsync"/>
    ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default);

    /// <summary>
    /// Expires the entry for <paramref name="key"/>, so that the next read loads it again. Unlike a removal, this keeps
    /// the value for <see cref="GroupOptions.StaleIfError"/>, which alone can still return it.
    /// </summary>
    /// <remarks>In your own implementation of this interface, the default is to remove the key.</remarks>
    /// <returns>True if the key had an entry.</returns>
    /// <exception cref="CacheException">The write failed or its outcome is unknown.</exception>
    ValueTask<bool> SoftPurgeAsync(TKey key, CancellationToken cancellationToken = default) =>
        RemoveAsync(key, cancellationToken);

    /// <inheritdoc cref="ICacheGroup.ClearAsync"/>
    ValueTask ClearAsync(CancellationToken cancellationToken = default) => Untyped.ClearAsync(cancellationToken);
}

/// <summary>An <see cref="ITypedGroup{TKey, TValue}"/> whose keys are strings.</summary>
/// <typeparam name="T">The type of the cached objects.</typeparam>
public interface ITypedGroup<T> : ITypedGroup<string, T>
{
    /// <inheritdoc cref="ICacheGroup.GetManyAsync"/>
    new ValueTask<IReadOnlyList<TypedGetResult<T>>> GetManyAsync(
        IReadOnlyList<string> keys, CancellationToken cancellationToken = default);

    /// <inheritdoc/>
    async ValueTask<IReadOnlyList<TypedGetResult<string, T>>> ITypedGroup<string, T>.GetManyAsync(
        IReadOnlyList<string> keys, CancellationToken cancellationToken)
    {
        CallerContext.LeaveInAsyncMethod();
        IReadOnlyList<TypedGetResult<T>> results = await GetManyAsync(keys, cancellationToken);
        return [.. results.Select(static each => each.Error is null
            ? new TypedGetResult<string, T> { Key = each.Key, Value = each.Value }
            : new TypedGetResult<string, T> { Key = each.Key, Error = each.Error })];
    }
}
