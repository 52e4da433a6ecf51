namespace Pinyon;

/// <summary>A strongly typed view of a cache group that serializes and deserializes its values.</summary>
/// <typeparam name="T">The type of the cached objects.</typeparam>
/// <remarks>
/// Values are stored exactly as the serializer writes them (JSON by default), so clients in other languages can read
/// them. An entry's flags identify its type, and an entry of another type is a miss. So is a loaded entry whose type
/// had other members. An entry with flags below 65,536 is read as <typeparamref name="T"/>. Serializer exceptions
/// propagate to the caller. When a type changes incompatibly, use a new group or new keys for the values that you set.
/// </remarks>
public interface ITypedGroup<T>
    where T : class
{
    /// <summary>The underlying cache group, whose values are bytes. Use it to remove a prefix, for example.</summary>
    ICacheGroup Untyped { get; }

    /// <inheritdoc cref="ICacheGroup.GetAsync"/>
    ValueTask<T?> GetAsync(string key, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ICacheGroup.GetIfPresentAsync"/>
    ValueTask<T?> GetIfPresentAsync(string key, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ICacheGroup.GetManyAsync"/>
    ValueTask<IReadOnlyList<TypedGetResult<T>>> GetManyAsync(
        IReadOnlyList<string> keys, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ICacheGroup.SetAsync"/>
    ValueTask SetAsync(
        string key, T value, TypedEntryOptions options = default, CancellationToken cancellationToken = default);

    /// <summary>Stores several objects, with one request to each owner. The batch is not atomic.</summary>
    /// <returns>One result for each element of <paramref name="values"/>, in the same order.</returns>
    ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
        IEnumerable<KeyValuePair<string, T>> values,
        TypedEntryOptions options = default,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ICacheGroup.RemoveAsync"/>
    ValueTask<bool> RemoveAsync(string key, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ICacheGroup.RemoveManyAsync"/>
    ValueTask<IReadOnlyList<BatchRemoveResult>> RemoveManyAsync(
        IReadOnlyList<string> keys, CancellationToken cancellationToken = default);

    /// <inheritdoc cref="ICacheGroup.RemoveByTagAsync"/>
    ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default);
}
