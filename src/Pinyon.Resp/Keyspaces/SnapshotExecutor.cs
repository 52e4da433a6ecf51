using Pinyon.Timing;
using Pinyon.Transactions;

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
    /// <param name="client">Reads and writes the keys.</param>
    /// <param name="kind">The kind of the transaction. A plain write is not checked for conflicts.</param>
    /// <param name="keys">The keys of the commands. A key may be repeated.</param>
    /// <param name="valueKeys">The keys whose values the commands need, and not only their metadata.</param>
    /// <param name="run">Runs the commands on a view, reports their events to it, and returns their replies.</param>
    /// <param name="observer">Receives the events of the successful attempt, or null.</param>
    /// <returns>An empty result if the client uses one transaction and the keys have several owners.</returns>
    /// <exception cref="CacheException">A key could not be read or written, or all attempts conflicted.</exception>
    public async ValueTask<ReadOnlyMemory<byte>> RunAsync(
        SnapshotClient client,
        TransactionKind kind,
        CacheKey[] keys,
        ICollection<CacheKey> valueKeys,
        Func<SnapshotView, ValueTask<ReadOnlyMemory<byte>>> run,
        IKeyspaceObserver? observer)
    {
        CacheGroup group = client.Group;
        long neededBytes = 0;
        if (await TryRunAsync() is { } firstReplies) return firstReplies;

        // The holder of a retry lock can wait for memory, so the holder of that memory must not wait for the lock.
        SemaphoreSlim? retryLock = client.Memory.HoldsValues ? null : _retryLocks[keys[0].Slot % RetryLockCount];
        if (retryLock is not null) await retryLock.WaitAsync(CancellationToken.None);
        try
        {
            for (int attempt = 1; attempt < MaxAttempts; attempt++)
            {
                await client.Memory.ReserveValuesAsync(neededBytes);
                if (await TryRunAsync() is { } replies) return replies;
            }
        }
        finally
        {
            retryLock?.Release();
        }

        throw new CacheException(CacheFailure.Busy, "Other clients kept changing the keys. Nothing was written.");

        async Task<ReadOnlyMemory<byte>?> TryRunAsync()
        {
            if (await client.ReadAsync(keys, valueKeys) is not { } snapshots) return ReadOnlyMemory<byte>.Empty;
            long maxCopiedBytes = client.Memory.ValueBytes / SnapshotClient.CopiesPerValue;
            var view = new SnapshotView(group, snapshots, clock.EntryTime, maxCopiedBytes);
            ReadOnlyMemory<byte> replies = await run(view);
            neededBytes = SnapshotClient.CopiesPerValue * view.RefusedBytes;
            if (neededBytes > 0 || !await client.TryWriteAsync(kind, snapshots)) return null;

            foreach ((KeyspaceEvent change, byte[] key) in view.Events) observer?.OnEvent(group.Name, change, key);
            return replies;
        }
    }
}
