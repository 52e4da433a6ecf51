using Pinyon.AspNetCore.Serialization;

namespace Pinyon.AspNetCore.Typed;

/// <summary>Serializes the objects of a cache group, and treats entries of other types as misses.</summary>
internal sealed class TypedGroup<T>(
    CacheGroup group, ValueCodec<T> codec, TypeMismatchReporter mismatches, LocalLoader<T>? loader) : ITypedGroup<T>
    where T : class
{
    public ICacheGroup Untyped => group;

    public async ValueTask<T?> GetAsync(string key, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        return await ReadAsync(key, await group.GetAsync(key, cancellationToken), loader, cancellationToken);
    }

    public async ValueTask<T?> GetIfPresentAsync(string key, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        CacheEntry? entry = await group.GetIfPresentAsync(key, cancellationToken);
        return await ReadAsync(key, entry, load: null, cancellationToken);
    }

    public async ValueTask<IReadOnlyList<TypedGetResult<T>>> GetManyAsync(
        IReadOnlyList<string> keys, CancellationToken cancellationToken = default)
    {
        CallerContext.LeaveInAsyncMethod();
        ArgumentNullException.ThrowIfNull(keys);
        List<TypedGetResult<T>> results = new(keys.Count);
        foreach ((string key, BatchGetResult read) in keys.Zip(await group.GetManyAsync([.. keys], cancellationToken)))
        {
            try
            {
                T? value = await ReadAsync(key, read.Entry, loader, cancellationToken);
                results.Add(new() { Key = key, Value = value, Error = read.Error });
            }
            catch (CacheException exception)
            {
                results.Add(new() { Key = key, Error = exception });
            }
        }

        return results;
    }

    public ValueTask SetAsync(
        string key, T value, TypedEntryOptions options = default, CancellationToken cancellationToken = default) =>
        group.SetAsync(key, Serialize(value, options), cancellationToken);

    public ValueTask<IReadOnlyList<BatchSetResult>> SetManyAsync(
        IEnumerable<KeyValuePair<string, T>> values,
        TypedEntryOptions options = default,
        CancellationToken cancellationToken = default) =>
        group.SetManyAsync(
            [.. values.Select(pair => new BatchWrite(pair.Key, Serialize(pair.Value, options)))], cancellationToken);

    public ValueTask<bool> RemoveAsync(string key, CancellationToken cancellationToken = default) =>
        group.RemoveAsync(key, cancellationToken);

    public ValueTask<IReadOnlyList<BatchRemoveResult>> RemoveManyAsync(
        IReadOnlyList<string> keys, CancellationToken cancellationToken = default) =>
        group.RemoveManyAsync([.. keys ?? throw new ArgumentNullException(nameof(keys))], cancellationToken);

    public ValueTask RemoveByTagAsync(string tag, CancellationToken cancellationToken = default) =>
        group.RemoveByTagAsync(tag, cancellationToken);

    private CacheValue Serialize(T value, TypedEntryOptions options)
    {
        ArgumentNullException.ThrowIfNull(value);
        value = codec.Materialize(value);
        var serialized = new CacheValue(codec.ToBytes(value), codec.TypeId, options.TimeToLive) { Tags = options.Tags };
        if (codec.Copy(value, serialized.Bytes).Loss is { } loss) throw new NotSupportedException(loss);
        return serialized;
    }

    /// <summary>Deserializes an entry. An unreadable entry is a miss if <paramref name="load"/> is null.</summary>
    private ValueTask<T?> ReadAsync(
        string key, in CacheEntry? found, LocalLoader<T>? load, CancellationToken cancellationToken)
    {
        if (found is not { } entry) return default;
        if (CheckType(entry)) return new(codec.Read(entry.Bytes));
        return load is null ? default : ReloadAsync(key, entry, load, cancellationToken);
    }

    /// <summary>Returns true if the entry can be read as <typeparamref name="T"/>, and reports other types.</summary>
    private bool CheckType(in CacheEntry entry)
    {
        if (entry.Flags is TypeIdentifier.Unreadable) return false;
        if (entry.Flags < TypeIdentifier.MinId) return true;
        if (codec.CanRead(entry.Flags, entry.ContentType, entry.Bytes)) return true;
        mismatches.Report(typeof(T));
        return false;
    }

    /// <summary>Replaces an entry that cannot be read with a newly loaded object.</summary>
    private async ValueTask<T?> ReloadAsync(
        string key, CacheEntry entry, LocalLoader<T> load, CancellationToken cancellationToken)
    {
        // 1. Remove an entry of another type, so that the key's owner loads the key once for all callers.
        bool isOtherType = entry.Flags is not TypeIdentifier.Unreadable;
        if (isOtherType && await TryUpdateAsync(group.RemoveAsync(key, entry.Version, cancellationToken)))
        {
            if (await group.GetAsync(key, cancellationToken) is not { } reloaded) return null;
            if (CheckType(reloaded)) return codec.Read(reloaded.Bytes);
            entry = reloaded;
        }

        // 2. The owner loads another type, or objects without an equal copy, so load the object on this node.
        if (await load(key, cancellationToken) is not var (loaded, tags)) return null;
        loaded = codec.Materialize(loaded);
        var value = new CacheValue(codec.ToBytes(loaded), codec.TypeId) { ContentType = codec.Shape.MediaType };
        CheckedCopy<T> copy = codec.Copy(loaded, value.Bytes);
        if (copy.Loss is { } loss)
        {
            mismatches.ReportLoss(loss);
            return copy.IsOriginalConsumed ? throw new NotSupportedException(loss) : loaded;
        }

        // A tagged object is not stored, because this write would not notice the removal of a tag during the load.
        var isUnchanged = WriteCondition.IfVersion(entry.Version);
        if (tags.Count == 0) await TryUpdateAsync(group.TrySetAsync(key, value, isUnchanged, cancellationToken));
        return copy.IsOriginalConsumed ? copy.Value : loaded;
    }

    // Returns false if an outage has blocked the conditional write, which must not fail a read.
    private static async ValueTask<bool> TryUpdateAsync<TResult>(ValueTask<TResult> update)
    {
        try
        {
            await update;
            return true;
        }
        catch (CacheException exception)
            when (exception.Failure is CacheFailure.UpdateRefused or CacheFailure.OwnershipConflict)
        {
            return false;
        }
    }
}

/// <summary>Runs the <see cref="ITypedLoader{T}"/> of a typed group on this node, for a key of any owner.</summary>
internal delegate ValueTask<(T Value, IReadOnlyList<string> Tags)?> LocalLoader<T>(
    string key, CancellationToken cancellationToken)
    where T : class;
