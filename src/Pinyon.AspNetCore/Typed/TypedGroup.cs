using Pinyon.AspNetCore.Serialization;
using Pinyon.AspNetCore.Typed;
using Pinyon.Blocking;

namespace Pinyon;

/// <summary>A strongly typed view of a cache group that serializes and deserializes its values.</summary>
/// <typeparam name="T">The type of the cached objects.</typeparam>
/// <remarks>
/// Values are stored exactly as the serializer writes them (JSON by default), so clients in other languages can read
/// them. An entry's flags identify its type, and an entry of another type is a miss. An entry with flags below 65,536
/// is read as <typeparamref name="T"/>. Serializer exceptions propagate to the caller. When a type changes
/// incompatibly, use a new group or new keys for it.
/// </remarks>
public sealed class TypedGroup<T>
    where T : class
{
    private readonly ValueCodec<T> _codec;
    private readonly TypeMismatchReporter _mismatches;
    private readonly LocalLoader<T>? _loader;

    internal TypedGroup(CacheGroup group, ValueCodec<T> codec, TypeMismatchReporter mismatches, LocalLoader<T>? loader)
    {
        Untyped = group;
        _codec = codec;
        _mismatches = mismatches;
        _loader = loader;
    }

    /// <summary>
    /// The underlying cache group, whose values are bytes. Use it for tags, conditional writes, scans and statistics.
    /// </summary>
    public CacheGroup Untyped { get; }

    /// <inheritdoc cref="CacheGroup.GetAsync"/>
    public async ValueTask<T?> GetAsync(string key, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        if (await Untyped.GetAsync(key, cancellationToken) is not { } entry) return null;
        if (CheckType(entry)) return _codec.Read(entry.Bytes);
        return _loader is null ? null : await ReloadAsync(key, entry, _loader, cancellationToken);
    }

    /// <inheritdoc cref="CacheGroup.GetIfPresentAsync"/>
    public async ValueTask<T?> GetIfPresentAsync(string key, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        return await Untyped.GetIfPresentAsync(key, cancellationToken) is { } entry && CheckType(entry)
            ? _codec.Read(entry.Bytes)
            : null;
    }

    /// <inheritdoc cref="CacheGroup.SetAsync"/>
    public ValueTask SetAsync(
        string key, T value, TimeSpan? timeToLive = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        var serialized = new CacheValue(_codec.ToBytes(value), _codec.TypeId, timeToLive);
        _codec.ThrowIfLossy(value, serialized.Bytes);
        return Untyped.SetAsync(key, serialized, cancellationToken);
    }

    /// <inheritdoc cref="CacheGroup.RemoveAsync(CacheKey, CancellationToken)"/>
    public ValueTask<bool> RemoveAsync(string key, CancellationToken cancellationToken = default) =>
        Untyped.RemoveAsync(key, cancellationToken);

    /// <summary>Returns true if the entry can be read as <typeparamref name="T"/>, and reports other types.</summary>
    private bool CheckType(in CacheEntry entry)
    {
        if (entry.Flags is TypeIdentifier.Unreadable) return false;
        if (entry.Flags < TypeIdentifier.MinId || _codec.IsSameType(entry.Flags, entry.Bytes)) return true;
        _mismatches.Report(typeof(T));
        return false;
    }

    /// <summary>Replaces an entry that cannot be read with a newly loaded object.</summary>
    private async ValueTask<T?> ReloadAsync(
        string key, CacheEntry entry, LocalLoader<T> loader, CancellationToken cancellationToken)
    {
        // 1. Remove an entry of another type, so that the key's owner loads the key once for all callers.
        if (entry.Flags is not TypeIdentifier.Unreadable)
        {
            await Untyped.RemoveAsync(key, entry.Version, cancellationToken);
            if (await Untyped.GetAsync(key, cancellationToken) is not { } reloaded) return null;
            if (CheckType(reloaded)) return _codec.Read(reloaded.Bytes);
            entry = reloaded;
        }

        // 2. The owner loads another type, or objects that JSON cannot restore, so load the object on this node.
        if (await loader(key, cancellationToken) is not { } loaded) return null;
        var value = new CacheValue(_codec.ToBytes(loaded), _codec.TypeId);
        if (_codec.FindLoss(loaded, value.Bytes) is { } loss)
        {
            _mismatches.ReportLoss(loss);
            return loaded;
        }

        await Untyped.TrySetAsync(key, value, WriteCondition.IfVersion(entry.Version), cancellationToken);
        return _codec.Read(value.Bytes);
    }
}
