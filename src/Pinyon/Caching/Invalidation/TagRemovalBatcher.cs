using Pinyon.Messages;

namespace Pinyon.Invalidation;

/// <summary>Combines a group's concurrent tag removals into shared broadcasts. This class is thread-safe.</summary>
internal sealed class TagRemovalBatcher(TimeProvider time)
{
    // This is the group commit of databases, without a timer. One broadcast runs at a time. The removals that arrive
    // meanwhile form the next batch, which the first of them broadcasts. A lone removal therefore starts at once.
    // AllowOverlap makes an exception for a caller that forms its own batches.
    //
    // A removal never joins a running broadcast, whose watermark may be older than the caller's latest write.
    //
    // Only the wait for space in the next batch has a timeout. The wait for the running broadcast has none, so a member
    // that slows that broadcast down does not fail the next batch.

    public const int MaxBatchTags = 1 + InvalidationRound.MaxFurtherTags;

    private readonly OrderedLock _lock = new();
    private readonly MemoryBudget _nextBatchPermits = new(MaxBatchTags, time);
    private TagBatch? _nextBatch;
    private Task _latestBroadcast = Task.CompletedTask;

    /// <summary>Adds tags to the next batch, and completes or fails with that batch's broadcast.</summary>
    /// <param name="tagHashes">The hashes of at most <see cref="MaxBatchTags"/> tags.</param>
    /// <param name="broadcast">
    /// Removes the first tag, and the further tags whose hashes it receives. It is called only for a batch's first tag.
    /// </param>
    /// <param name="timeout">How long to wait while the next batch is full.</param>
    /// <param name="cancellationToken">Cancels only that wait.</param>
    /// <returns>The result of the broadcast, or false if the wait timed out.</returns>
    public async Task<bool> TryRemoveAsync(
        ulong[] tagHashes, Func<ulong[], Task<bool>> broadcast, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (!await _nextBatchPermits.WaitAsync(tagHashes.Length, timeout, cancellationToken)) return false;

        TagBatch batch;
        bool isFirst;
        using (_lock.Enter())
        {
            isFirst = _nextBatch is null;
            batch = _nextBatch ??= new TagBatch(_latestBroadcast);
            batch.TagHashes.AddRange(tagHashes);
            _latestBroadcast = batch.Task;
        }

        if (isFirst) await RunAsync(batch, broadcast);
        return await batch.Task;
    }

    /// <summary>Calls a function that starts several removals, and delays the first until it has returned.</summary>
    public Task StartTogether(Func<Task> start)
    {
        var started = new TaskCompletionSource();
        using (_lock.Enter())
        {
            if (_latestBroadcast.IsCompleted) _latestBroadcast = started.Task;
        }

        try
        {
            return start();
        }
        finally
        {
            started.SetResult();
        }
    }

    /// <summary>Lets the next batch start beside the running broadcast, unless that batch is already waiting.</summary>
    /// <remarks>To bound the broadcasts, a caller must await a removal before it calls this method again.</remarks>
    public void AllowOverlap()
    {
        using (_lock.Enter())
        {
            if (_nextBatch is null) _latestBroadcast = Task.CompletedTask;
        }
    }

    private async Task RunAsync(TagBatch batch, Func<ulong[], Task<bool>> broadcast)
    {
        await batch.PreviousBroadcast.CompletesWithinAsync(Timeout.InfiniteTimeSpan, time, CancellationToken.None);
        using (_lock.Enter()) _nextBatch = null;
        _nextBatchPermits.Release(batch.TagHashes.Count);
        try
        {
            batch.SetResult(await broadcast([.. batch.TagHashes.Skip(1)]));
        }
        catch (Exception exception)
        {
            batch.SetException(exception);
        }
    }

    private sealed class TagBatch(Task previousBroadcast)
        : TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public Task PreviousBroadcast => previousBroadcast;

        public List<ulong> TagHashes { get; } = [];
    }
}
