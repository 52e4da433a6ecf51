using Pinyon.AspNetCore.Serialization;

namespace Pinyon;

/// <summary>A group whose values are objects of one type.</summary>
/// <remarks>
/// They are stored as their serializer writes them, JSON by default, so other languages can read them. What the
/// serializer throws reaches the caller; give a type that changes incompatibly a new group or new keys.
/// </remarks>
public sealed class TypedGroup<T>
    where T : class
{
    private readonly ValueCodec<T> _codec;

    internal TypedGroup(Group group, ValueCodec<T> codec) => (Untyped, _codec) = (group, codec);

    /// <summary>The same group as bytes, for tags, conditions, scans and statistics.</summary>
    public Group Untyped { get; }

    /// <inheritdoc cref="Group.GetAsync"/>
    public async ValueTask<T?> GetAsync(string key, CancellationToken cancellationToken = default) =>
        await Untyped.GetAsync(key, cancellationToken) is { } entry ? _codec.Read(entry.Value) : null;

    /// <inheritdoc cref="Group.TryGetAsync"/>
    public async ValueTask<T?> TryGetAsync(string key, CancellationToken cancellationToken = default) =>
        await Untyped.TryGetAsync(key, cancellationToken) is { } entry ? _codec.Read(entry.Value) : null;

    /// <inheritdoc cref="Group.SetAsync"/>
    public ValueTask SetAsync(
        string key, T value, TimeSpan? timeToLive = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        return Untyped.SetAsync(key, new CacheValue(_codec.ToBytes(value), TimeToLive: timeToLive), cancellationToken);
    }

    /// <inheritdoc cref="Group.RemoveAsync(CacheKey, CancellationToken)"/>
    public ValueTask<bool> RemoveAsync(string key, CancellationToken cancellationToken = default) =>
        Untyped.RemoveAsync(key, cancellationToken);
}
