using Pinyon.Messages;
using Pinyon.Requests;

namespace Pinyon.Ordering;

/// <summary>Maps the batch methods of <see cref="CacheGroup"/> to an <see cref="OrderedBatch"/>.</summary>
internal sealed class BatchMapper(RequestRouter router)
{
    /// <summary>Reads or loads keys, and omits the values that exceed <paramref name="maxBytes"/>.</summary>
    /// <param name="keys">The keys to read.</param>
    /// <param name="maxBytes">The maximum total length of the returned values.</param>
    /// <param name="cancellationToken">Cancels waiting for the results.</param>
    public async ValueTask<IReadOnlyList<BatchGetResult>> ReadAsync(
        IReadOnlyList<CacheKey> keys, long maxBytes, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(maxBytes);
        var batch = new OrderedBatch(router, keys.Count, maxBytes);
        foreach (CacheKey key in keys) batch.Add(PeerOperation.Load, ItemMapper.ToItem(key));
        await batch.RunAsync(cancellationToken);
        return [.. keys.Select((key, i) => ToGetResult(key, batch[i]))];
    }

    /// <summary>Stores the items' values, and returns one result for each item.</summary>
    public async ValueTask<IReadOnlyList<BatchSetResult>> WriteAsync(
        PeerItem[] items, CancellationToken cancellationToken)
    {
        var batch = new OrderedBatch(router, items.Length);
        foreach (PeerItem item in items) batch.Add(PeerOperation.Set, item);
        await batch.RunAsync(cancellationToken);
        return [.. items.Select((item, i) => ToSetResult(item.Key, batch[i]))];
    }

    /// <summary>Removes the entries of the keys, and returns one result for each key.</summary>
    public async ValueTask<IReadOnlyList<BatchRemoveResult>> RemoveAsync(
        IReadOnlyList<CacheKey> keys, CancellationToken cancellationToken)
    {
        var batch = new OrderedBatch(router, keys.Count);
        foreach (CacheKey key in keys) batch.Add(PeerOperation.Delete, ItemMapper.ToItem(key));
        await batch.RunAsync(cancellationToken);
        return [.. keys.Select((key, i) => new BatchRemoveResult
        {
            Key = key,
            IsRemoved = batch[i].IsRemoved,
            Error = batch[i].Error,
        })];
    }

    private static BatchGetResult ToGetResult(in CacheKey key, in ItemOutcome outcome)
    {
        if (FailureMapper.GetReadError(outcome) is { } readError) return new() { Key = key, Error = readError };

        int omittedLength = outcome.Result.OmittedLength;
        if (omittedLength == 0) return new BatchGetResult { Key = key, Entry = ItemMapper.ToEntry(outcome.Result) };

        var error = new CacheException(
            CacheFailure.TooLarge, "The value does not fit in the size limit of the batch. Read the key separately.");
        return new BatchGetResult { Key = key, Error = error, OmittedLength = omittedLength };
    }

    private static BatchSetResult ToSetResult(in CacheKey key, in ItemOutcome outcome) => outcome.Error is null
        ? new BatchSetResult
        {
            Key = key,
            IsConditionFailed = outcome.Result.Status is PeerStatus.ConditionFailed,
            Version = outcome.Result.Version,
        }
        : new BatchSetResult { Key = key, Error = outcome.Error };
}
