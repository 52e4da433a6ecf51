using Pinyon.AspNetCore.Serialization;

namespace Pinyon;

/// <summary>A strongly typed view of a cache group that serializes and deserializes its values.</summary>
/// <typeparam name="T">The type of the cached objects.</typeparam>
/// <remarks>
/// Values are stored exactly as the serializer writes them (JSON by default), so clients in other languages can read
/// them. Serializer exceptions propagate to the caller. When a type changes incompatibly, use a new group or new keys
/// for it.
/// </remarks>
public sealed class TypedGroup<T>
    where T : class
{
    private readonly ValueCodec<T> _codec;

    internal TypedGroup(CacheGroup group, ValueCodec<T> codec)
    {
        Untyped = group;
        _codec = codec;
    }

    /// <summary>
    /// The underlying cache group, whose values are bytes. Use it for tags, conditional writes, scans and statistics.
    /// </summary>
    public CacheGroup Untyped { get; }

    /// <inheritdoc cref="CacheGroup.GetAsync"/>
    public async ValueTask<T?> GetAsync(string key, CancellationToken cancellationToken = default) =>
        await Untyped.GetAsync(key, cancellationToken) is { } entry ? _codec.Read(entry.Value) : null;

    /// <inheritdoc cref="CacheGroup.GetIfPresentAsync"/>
    public async ValueTask<T?> GetIfPresentAsync(string key, CancellationToken cancellationToken = default) =>
        await Untyped.GetIfPresentAsync(key, cancellationToken) is { } entry ? _codec.Read(entry.Value) : null;

    /// <inheritdoc cref="CacheGroup.SetAsync"/>
    public ValueTask SetAsync(
        string key, T value, TimeSpan? timeToLive = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        return Untyped.SetAsync(key, new CacheValue(_codec.ToBytes(value), TimeToLive: timeToLive), cancellationToken);
    }

    /// <inheritdoc cref="CacheGroup.RemoveAsync(CacheKey, CancellationToken)"/>
    public ValueTask<bool> RemoveAsync(string key, CancellationToken cancellationToken = default) =>
        Untyped.RemoveAsync(key, cancellationToken);
}
