using Pinyon.Messages;

namespace Pinyon.Requests;

/// <summary>Reads batches of keys for callers on this node, optionally with a limit on their total size.</summary>
internal sealed class BatchReader(RequestRouter router)
{
    /// <summary>Reads all keys, whatever the size of their values, and loads the missing keys.</summary>
    public async ValueTask<IReadOnlyList<BatchGetResult>> ReadAsync(
        IReadOnlyList<CacheKey> keys, CancellationToken cancellationToken)
    {
        RoutedRequest call = router.CreateRequest(PeerOperation.Load, [.. keys.Select(ItemMapper.ToItem)]);
        return ToResults(keys, await router.ReadManyAsync(call, cancellationToken));
    }

    /// <summary>Reads keys, and omits values so that the others have at most <paramref name="maxBytes"/>.</summary>
    /// <param name="operation">A get, or a load if missing keys are to be loaded.</param>
    /// <param name="keys">The keys to read.</param>
    /// <param name="maxBytes">The maximum total length of the returned values.</param>
    /// <param name="cancellationToken">Cancels waiting for the results.</param>
    public async ValueTask<IReadOnlyList<BatchGetResult>> ReadAsync(
        PeerOperation operation, IReadOnlyList<CacheKey> keys, long maxBytes, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(maxBytes);

        // 1. Give each key an equal share of the limit, so that all owners can be asked at once. An owner returns only
        //    the length of a value that exceeds its share.
        PeerReadOptions share = CreateLimit(maxBytes / Math.Max(keys.Count, 1));
        PeerItem[] items = [.. keys.Select(key => ItemMapper.ToItem(key) with { ReadOptions = share })];
        RoutedRequest first = router.CreateRequest(operation, items);
        ItemOutcome[] outcomes = await router.ReadManyAsync(first, cancellationToken);

        // 2. Select the omitted values that fit in the unused part of the limit, in the order of the keys.
        long freeBytes = maxBytes - outcomes.Sum(static outcome => outcome.Result.Length);
        List<int> fitting = [];
        for (int i = 0; i < outcomes.Length; i++)
        {
            int length = outcomes[i].Result.OmittedLength;
            if (length == 0 || length > freeBytes) continue;
            fitting.Add(i);
            freeBytes -= length;
        }

        if (fitting.Count == 0) return ToResults(keys, outcomes);

        // 3. Read those keys again. They share the remaining bytes, in case a value has grown in the meantime.
        long spareBytes = freeBytes / fitting.Count;
        RoutedRequest second = router.CreateRequest(operation, [.. fitting.Select(
            i => items[i] with { ReadOptions = CreateLimit(outcomes[i].Result.OmittedLength + spareBytes) })]);
        second.Deadline = first.Deadline;
        ItemOutcome[] secondOutcomes = await router.ReadManyAsync(second, cancellationToken);
        for (int i = 0; i < fitting.Count; i++) outcomes[fitting[i]] = secondOutcomes[i];
        return ToResults(keys, outcomes);
    }

    private static PeerReadOptions CreateLimit(long bytes) => new(MaxLength: (int)Math.Min(bytes, int.MaxValue));

    private static BatchGetResult[] ToResults(IReadOnlyList<CacheKey> keys, ItemOutcome[] outcomes)
    {
        var results = new BatchGetResult[outcomes.Length];
        for (int i = 0; i < results.Length; i++) results[i] = ToResult(keys[i], outcomes[i]);
        return results;
    }

    private static BatchGetResult ToResult(in CacheKey key, in ItemOutcome outcome)
    {
        if (FailureMapper.GetReadError(outcome) is { } readError) return new BatchGetResult(key, null, readError);

        int omittedLength = outcome.Result.OmittedLength;
        if (omittedLength == 0) return new BatchGetResult(key, ItemMapper.ToEntry(outcome.Result), null);

        var error = new CacheException(
            CacheFailure.TooLarge, "The value does not fit in the size limit of the batch. Read the key separately.");
        return new BatchGetResult(key, null, error) { OmittedLength = omittedLength };
    }
}
