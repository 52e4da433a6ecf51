using Pinyon.Timing;
using Pinyon.Transactions;
using Pinyon.Transactions.Snapshots;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// Runs commands on copies of their entries and writes the changes back. This serves commands whose keys have several
/// owners, and owners that cannot run RESP commands because they are embedded in a .NET application.
/// </summary>
/// <remarks>
/// This is optimistic concurrency control: if another client has changed a key that the commands read, they run again
/// on a new snapshot. For keys of one slot the result is atomic. <c>SnapshotClient.TryWriteAsync</c> describes
/// what holds for several slots.
/// </remarks>
internal sealed class SnapshotExecutor(UnixClock clock)
{
    /// <summary>The number of snapshots on which commands are run before they fail because of conflicts.</summary>
    public const int MaxAttempts = 64;

    private const int RetryLockCount = 64;

    /// <summary>
    /// Lets only one client of this node at a time retry a key. Without that, most attempts on a busy counter would
    /// fail.
    /// </summary>
    private readonly SemaphoreSlim[] _retryLocks =
        [.. Enumerable.Range(0, RetryLockCount).Select(static _ => new SemaphoreSlim(1))];

    /// <summary>Runs commands on a snapshot until their changes are written back, and returns the replies.</summary>
    /// <param name="group">The group of the keys.</param>
    /// <param name="kind">The kind of the transaction. A plain write is not checked for conflicts.</param>
    /// <param name="keys">The keys of the commands. A key may be repeated.</param>
    /// <param name="readsValues">Whether the snapshot needs the values, and not only the metadata.</param>
    /// <param name="run">Runs the commands on a view, reports their events, and returns their replies.</param>
    /// <param name="observer">Receives the events of the successful attempt, or null.</param>
    /// <param name="cancellationToken">Cancels waiting.</param>
    /// <exception cref="CacheException">A key could not be read or written, or all attempts conflicted.</exception>
    public async ValueTask<ReadOnlyMemory<byte>> RunAsync(
        CacheGroup group,
        TransactionKind kind,
        CacheKey[] keys,
        bool readsValues,
        Func<ITransactionView, IKeyspaceObserver, byte[]> run,
        IKeyspaceObserver? observer,
        CancellationToken cancellationToken)
    {
        var client = new SnapshotClient(group, clock);
        if (await TryRunAsync() is { } firstReplies) return firstReplies;

        SemaphoreSlim retryLock = _retryLocks[keys[0].Slot % RetryLockCount];
        await retryLock.WaitAsync(cancellationToken);
        try
        {
            for (int attempt = 1; attempt < MaxAttempts; attempt++)
            {
                if (await TryRunAsync() is { } replies) return replies;
            }
        }
        finally
        {
            retryLock.Release();
        }

        throw new CacheException(CacheFailure.Busy, "Other clients kept changing the keys. Nothing was written.");

        async Task<byte[]?> TryRunAsync()
        {
            KeySnapshot[] snapshots = await client.ReadAsync(keys, readsValues, cancellationToken);
            var view = new SnapshotView(group, snapshots, clock.EntryTime);
            byte[] replies = run(view, view);
            if (!await client.TryWriteAsync(kind, snapshots, cancellationToken)) return null;

            foreach ((KeyspaceEvent change, byte[] key) in view.Events) observer?.OnEvent(group.Name, change, key);
            return replies;
        }
    }
}
