namespace Pinyon.AspNetCore.Hybrid.Calls;

/// <summary>Removes many keys or tags of a group, in batches that share their broadcasts.</summary>
internal static class BatchRemover
{
    /// <summary>The maximum number of keys or tags that one batch removal processes concurrently.</summary>
    private const int MaxConcurrentRemovals = 64;

    /// <summary>Continues after a failure, so that every removal is either applied or queued for its replay.</summary>
    /// <param name="group">The group.</param>
    /// <param name="names">The keys or tags.</param>
    /// <param name="remove">Removes one name, or queues its replay and throws if the token is cancelled.</param>
    public static async Task RemoveAsync(
        CacheGroup group, string[] names, Func<string, CancellationToken, ValueTask> remove)
    {
        Task? firstFailure = null;
        Deadline deadline = group.Api.CreateDeadline();
        foreach (string[] batch in names.Chunk(MaxConcurrentRemovals))
        {
            bool isOverdue = group.Api.L2.IsDisconnected || deadline.Remaining == TimeSpan.Zero;
            var token = new CancellationToken(canceled: firstFailure is not null && isOverdue);
            Task removals = group.Api.Removals.StartTogether(
                () => Task.WhenAll(batch.Select(async name => await remove(name, token))));
            await removals.CompletesWithinAsync(
                Timeout.InfiniteTimeSpan, group.Api.L2.TimeProvider, CancellationToken.None);
            if (!removals.IsCompletedSuccessfully) firstFailure ??= removals;
        }

        if (firstFailure is not null) await firstFailure;
    }
}
