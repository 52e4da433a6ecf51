using Pinyon.Diagnostics;
using Pinyon.Entries;
using Pinyon.Messages;
using Pinyon.Requests;

namespace Pinyon.Ordering;

/// <summary>Executes the batch methods of <see cref="CacheGroup"/>.</summary>
/// <remarks>
/// As in a Redis pipeline, the items run one after another for as long as none has to wait. The first item that does,
/// and all later ones, form an <see cref="OrderedBatch"/>. A batch of local keys therefore needs no rounds.
/// </remarks>
internal sealed class BatchMapper(RequestRouter router, NodeContext node)
{
    private delegate T ResultMapper<out T>(in CacheKey key, in ItemOutcome outcome);

    /// <summary>Reads or loads keys, and omits the values that exceed <paramref name="maxBytes"/>.</summary>
    /// <param name="keys">The keys to read.</param>
    /// <param name="maxBytes">The maximum total length of the returned values.</param>
    /// <param name="cancellationToken">Cancels waiting for the results.</param>
    public async ValueTask<IReadOnlyList<BatchGetResult>> ReadAsync(
        IReadOnlyList<CacheKey> keys, long maxBytes, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(maxBytes);
        for (int i = 0; i < keys.Count; i++) ItemMapper.ThrowIfEmpty(keys[i]);
        return await (StartMeasurement(PeerOperation.Get, keys.Count) is { } watch
            ? watch.CompleteAsync(ReadCoreAsync(keys, maxBytes, cancellationToken), all => Tag(all, one => one.Error))
            : ReadCoreAsync(keys, maxBytes, cancellationToken));
    }

    /// <summary>Stores the items' values, and returns one result for each item.</summary>
    public async ValueTask<IReadOnlyList<BatchSetResult>> WriteAsync(
        PeerItem[] items, CancellationToken cancellationToken) =>
        await WriteAsync(PeerOperation.Set, items, ToSetResult, static result => result.Error, cancellationToken);

    /// <summary>Removes the entries of the keys, and returns one result for each key.</summary>
    public async ValueTask<IReadOnlyList<BatchRemoveResult>> RemoveAsync(
        IReadOnlyList<CacheKey> keys, CancellationToken cancellationToken)
    {
        PeerItem[] items = [.. keys.Select(ItemMapper.ToItem)];
        return await WriteAsync(
            PeerOperation.Delete, items, ToRemoveResult, static result => result.Error, cancellationToken);
    }

    /// <summary>Returns the result tag of a batch: its first failure, or "done".</summary>
    private static string Tag<T>(T[] results, Func<T, CacheException?> getError) =>
        results.Select(getError).FirstOrDefault(static error => error is not null) is { } first
            ? SnakeCase<CacheFailure>.Of(first.Failure)
            : RequestMeasurement.Done;

    // A long batch lets other work run, and stops early if its caller has cancelled.
    private static async ValueTask YieldAsync(CancellationToken cancellationToken)
    {
        if (await RequestTimeSlice.YieldAsync(cancellationToken)) cancellationToken.ThrowIfCancellationRequested();
    }

    private RequestMeasurement? StartMeasurement(PeerOperation operation, int count) =>
        count == 0 ? null : node.Meter.StartRequest(operation, router.LocalGroup.Name, "_many");

    private async ValueTask<BatchGetResult[]> ReadCoreAsync(
        IReadOnlyList<CacheKey> keys, long freeBytes, CancellationToken cancellationToken)
    {
        // 1. Read the leading keys that need no request. As in a round, each gets an equal share of the free bytes.
        var results = new BatchGetResult[keys.Count];
        int first = 0;
        while (first < results.Length && TryRead(keys[first], freeBytes / (results.Length - first), out results[first]))
        {
            if (freeBytes != long.MaxValue) freeBytes -= results[first].FoundEntry?.Length ?? 0;
            if (++first % RequestTimeSlice.ItemsPerYield == 0) await YieldAsync(cancellationToken);
        }

        if (first == results.Length) return results;

        // 2. Read the other keys in rounds.
        var batch = new OrderedBatch(router, results.Length - first, freeBytes) { IsMeasuredByCaller = true };
        for (int i = first; i < results.Length; i++) batch.Add(PeerOperation.Load, new PeerItem(keys[i]));
        await batch.RunAsync(cancellationToken);
        for (int i = first; i < results.Length; i++) results[i] = ToGetResult(keys[i], batch[i - first]);
        return results;
    }

    private bool TryRead(in CacheKey key, long maxLength, out BatchGetResult result)
    {
        result = default;
        if (!router.Local.IsOpen) return false;

        var buffer = new EntryBuffer(int.CreateSaturating(maxLength));
        CacheKey slotted = key.WithSlot(router.LocalGroup.SlotMapping);
        LocalReadStatus status = router.Local.Read(slotted, load: true, ref buffer, out EntryHeader entry);
        result = new BatchGetResult
        {
            Key = key,
            Entry = status is LocalReadStatus.Hit ? ItemMapper.ToEntry(entry, buffer) : null,
            Error = status is LocalReadStatus.WrongType ? FailureMapper.CreateWrongTypeException(entry.Type) : null,
        };
        return status is not LocalReadStatus.NeedsRequest;
    }

    private ValueTask<T[]> WriteAsync<T>(
        PeerOperation operation,
        PeerItem[] items,
        ResultMapper<T> toResult,
        Func<T, CacheException?> getError,
        CancellationToken token) => StartMeasurement(operation, items.Length) is { } watch
            ? watch.CompleteAsync(WriteCoreAsync(operation, items, toResult, token), all => Tag(all, getError))
            : WriteCoreAsync(operation, items, toResult, token);

    private async ValueTask<T[]> WriteCoreAsync<T>(
        PeerOperation operation, PeerItem[] items, ResultMapper<T> toResult, CancellationToken cancellationToken)
    {
        // 1. Apply the leading writes that need no request.
        var results = new T[items.Length];
        int first = 0;
        while (first < items.Length && router.Local.TryWrite(operation, items[first], out ItemOutcome outcome))
        {
            results[first] = toResult(items[first].Key, outcome);
            if (++first % RequestTimeSlice.ItemsPerYield == 0) await YieldAsync(cancellationToken);
        }

        if (first == items.Length) return results;

        // 2. Send the other writes in rounds.
        var batch = new OrderedBatch(router, items.Length - first) { IsMeasuredByCaller = true };
        for (int i = first; i < items.Length; i++) batch.Add(operation, items[i]);
        await batch.RunAsync(cancellationToken);
        for (int i = first; i < items.Length; i++) results[i] = toResult(items[i].Key, batch[i - first]);
        return results;
    }

    private static BatchRemoveResult ToRemoveResult(in CacheKey key, in ItemOutcome outcome) =>
        new() { Key = key, IsRemoved = outcome.IsRemoved, Error = outcome.Error };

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
