using Pinyon.Messages;
using Pinyon.Requests;
using Pinyon.Store;
using Pinyon.Timing;
using Pinyon.Transactions;
using Pinyon.Transactions.Snapshots;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// Reads snapshots of keys from their owners, and writes changed snapshots back, with one call of
/// <see cref="SnapshotProcedures"/> per slot.
/// </summary>
internal sealed class SnapshotClient(CacheGroup group, UnixClock clock)
{
    /// <summary>Returns one snapshot for each distinct key.</summary>
    /// <exception cref="CacheException">A key could not be read.</exception>
    public async Task<KeySnapshot[]> ReadAsync(
        IEnumerable<CacheKey> keys, bool readsValues, CancellationToken cancellationToken)
    {
        KeySnapshot[][] slots = GroupBySlot(keys.Distinct().Select(static key => new KeySnapshot(key)));
        string procedure = readsValues ? SnapshotProcedures.ReadValues : SnapshotProcedures.ReadMetadata;
        ReadOnlyMemory<byte>[] results = await CallAsync(procedure, TransactionKind.ReadOnly, slots, cancellationToken);
        return [.. slots.Zip(results, Decode).SelectMany(static snapshots => snapshots)];
    }

    /// <summary>Writes the changes in <paramref name="snapshots"/> to the keys' owners.</summary>
    /// <remarks>
    /// The first slot that receives a value is written alone, and only if none of its checked keys has changed. From
    /// then on the changes cannot be withdrawn, so a changed key in a later slot keeps the other client's write, as if
    /// that write had come afterwards. Slots in which keys are only removed come last, so that a failure never loses
    /// the value of a renamed key.
    /// </remarks>
    /// <returns>False if a key has changed since it was read, and nothing was written.</returns>
    /// <exception cref="CacheException">A write failed. Other slots may have been written.</exception>
    public async Task<bool> TryWriteAsync(
        TransactionKind kind, KeySnapshot[] snapshots, CancellationToken cancellationToken)
    {
        foreach (KeySnapshot snapshot in snapshots) snapshot.MustBeUnchanged &= kind is TransactionKind.Update;
        KeySnapshot[][] slots = [.. GroupBySlot(snapshots).Where(HasChange).OrderByDescending(HasNewValue)];
        if (slots.Length == 0) return true;
        if (!await TryWriteAsync(SnapshotProcedures.WriteAll, kind, slots[..1], cancellationToken)) return false;

        try
        {
            foreach (IGrouping<bool, KeySnapshot[]> phase in slots.Skip(1).GroupBy(HasNewValue))
            {
                await TryWriteAsync(SnapshotProcedures.WriteUnchanged, kind, [.. phase], cancellationToken);
            }
        }
        catch (CacheException exception)
        {
            // The original failure could tell the client that it is safe to repeat the command.
            throw new CacheException(
                CacheFailure.OutcomeUnknown, $"Only some of the keys were written: {exception.Message}", exception);
        }

        return true;
    }

    private static bool HasChange(KeySnapshot[] slot) =>
        Array.Exists(slot, static snapshot => snapshot.Change is not SnapshotChange.None);

    private static bool HasNewValue(KeySnapshot[] slot) =>
        Array.Exists(slot, static snapshot => snapshot.Change is SnapshotChange.Set);

    // Sorts the slots, so that two commands on the same keys meet in the same first slot, where one of them retries.
    private KeySnapshot[][] GroupBySlot(IEnumerable<KeySnapshot> snapshots) =>
    [
        .. snapshots.GroupBy(snapshot => group.GetSlot(snapshot.Key))
            .OrderBy(static slot => slot.Key)
            .Select(static slot => slot.ToArray()),
    ];

    private async Task<bool> TryWriteAsync(
        string procedure, TransactionKind kind, KeySnapshot[][] slots, CancellationToken cancellationToken)
    {
        foreach (ReadOnlyMemory<byte> result in await CallAsync(procedure, kind, slots, cancellationToken))
        {
            switch (result.Span)
            {
                case [(byte)WriteStatus.Stored]:
                    break;
                case [(byte)WriteStatus.ConditionFailed]:
                    return false;
                case [(byte)WriteStatus.OutOfMemory]:
                    throw new CacheException(CacheFailure.OutOfMemory, "The key's owner has no memory for the value.");
                default:
                    throw new CacheException(CacheFailure.TooLarge, "The value is too large for the key's owner.");
            }
        }

        return true;
    }

    private async Task<ReadOnlyMemory<byte>[]> CallAsync(
        string procedure, TransactionKind kind, KeySnapshot[][] slots, CancellationToken cancellationToken)
    {
        PeerItem[] items = Array.ConvertAll(slots, slot =>
        {
            var transaction = new PeerTransaction(procedure, Array.ConvertAll(slot, static snapshot => snapshot.Key));
            return transaction.ToItem(SnapshotCodec.Encode(slot, clock, valuesOfChangesOnly: true));
        });
        ItemOutcome[] outcomes = await group.TransactAsync(kind, items, cancellationToken);
        return Array.ConvertAll(
            outcomes,
            static outcome => outcome.Error is { } error ? throw error : TransactionResults.GetValue(outcome.Result));
    }

    private KeySnapshot[] Decode(KeySnapshot[] requested, ReadOnlyMemory<byte> result) =>
        SnapshotCodec.TryDecode(result, clock, out KeySnapshot[]? snapshots)
        && snapshots.Select(static each => each.Key).SequenceEqual(requested.Select(static each => each.Key))
            ? snapshots
            : throw new CacheException(CacheFailure.InvalidReply, "The key's owner sent an invalid snapshot.");
}
