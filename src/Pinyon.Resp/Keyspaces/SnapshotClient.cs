using Pinyon.Requests;
using Pinyon.Resp.Connections;
using Pinyon.Store;
using Pinyon.Timing;
using Pinyon.Transactions;
using Pinyon.Transactions.Snapshots;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// Reads snapshots of keys from their owners, and writes changed snapshots back, with one call of
/// <see cref="SnapshotProcedures"/> per slot.
/// </summary>
/// <remarks>Its requests are not cancelled when the connection closes, which would leave a command half done.</remarks>
internal sealed class SnapshotClient(CacheGroup group, RespSession session)
{
    /// <summary>How often a value is in memory: as it was read, and as it is written back or returned.</summary>
    public const int CopiesPerValue = 2;

    private readonly UnixClock _clock = session.Server.Node.UnixClock;

    /// <summary>The total length of the values that may be read from one slot.</summary>
    private int _maxCopiedBytes = CommandMemory.UnreservedBytes / CopiesPerValue;

    public CacheGroup Group => group;

    /// <summary>Whether all slots are read and written in one transaction, which needs one owner.</summary>
    public bool UsesOneTransaction { get; init; }

    public CommandMemory Memory => session.Memory;

    /// <summary>Returns one snapshot for each distinct key. Reserves memory for large values first.</summary>
    /// <param name="keys">The keys to read.</param>
    /// <param name="valueKeys">The keys whose values are needed, and not only their metadata.</param>
    /// <returns>Null if <see cref="UsesOneTransaction"/> is set and the keys have several owners.</returns>
    /// <exception cref="CacheException">A key could not be read.</exception>
    public async Task<KeySnapshot[]?> ReadAsync(IEnumerable<CacheKey> keys, ICollection<CacheKey> valueKeys)
    {
        KeySnapshot[][] slots = GroupBySlot(keys.Distinct().Select(static key => new KeySnapshot(key)));
        while (true)
        {
            ItemOutcome[] results = await CallAsync(GetProcedure, TransactionKind.ReadOnly, slots);
            if (UsesOneTransaction && results is [{ CannotRunAtOwner: true }]) return null;

            if (!Array.Exists(results, static result => result.NeedsMemory))
            {
                return [.. slots.Zip(results, Decode).SelectMany(static snapshots => snapshots)];
            }

            long bytes = results.Sum(static result => (long)result.OmittedLength);
            _maxCopiedBytes = CopyLimit.GetNeededBytes(group, bytes, _maxCopiedBytes);
            await Memory.ReserveValuesAsync((long)CopiesPerValue * _maxCopiedBytes);
        }

        string GetProcedure(KeySnapshot[] slot) => Array.Exists(slot, snapshot => valueKeys.Contains(snapshot.Key))
            ? SnapshotProcedures.ReadValues
            : SnapshotProcedures.ReadMetadata;
    }

    /// <summary>Returns the snapshot of one key, with its value or only with its metadata.</summary>
    /// <exception cref="CacheException">The key could not be read.</exception>
    public async Task<KeySnapshot> ReadAsync(CacheKey key, bool readsValue) =>
        (await ReadAsync([key], readsValue ? [key] : []))![0];

    /// <summary>Writes the changes in <paramref name="snapshots"/> to the keys' owners.</summary>
    /// <remarks>
    /// The first slot that receives a value is written alone, and only if none of its checked keys has changed. From
    /// then on the changes cannot be withdrawn, so a changed key in a later slot keeps the other client's write, as if
    /// that write had come afterwards. Slots in which keys are only removed come last, so that a failure never loses
    /// the value of a renamed key.
    /// </remarks>
    /// <returns>
    /// False if nothing was written, because a key has changed since it was read, or because the keys of one
    /// transaction have migrated to several owners.
    /// </returns>
    /// <exception cref="CacheException">A write failed. Other slots may have been written.</exception>
    public async Task<bool> TryWriteAsync(TransactionKind kind, KeySnapshot[] snapshots)
    {
        foreach (KeySnapshot snapshot in snapshots) snapshot.MustBeUnchanged &= kind is TransactionKind.Update;
        KeySnapshot[][] slots = [.. GroupBySlot(snapshots).Where(HasChange).OrderByDescending(HasNewValue)];
        if (slots.Length == 0) return true;
        if (!await TryWriteAsync(SnapshotProcedures.WriteAll, kind, slots[..1])) return false;

        try
        {
            foreach (IGrouping<bool, KeySnapshot[]> phase in slots.Skip(1).GroupBy(HasNewValue))
            {
                await TryWriteAsync(SnapshotProcedures.WriteUnchanged, kind, [.. phase]);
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
        .. snapshots.GroupBy(snapshot => UsesOneTransaction ? 0 : group.GetSlot(snapshot.Key))
            .OrderBy(static slot => slot.Key)
            .Select(static slot => slot.ToArray()),
    ];

    private async Task<bool> TryWriteAsync(string procedure, TransactionKind kind, KeySnapshot[][] slots)
    {
        foreach (ItemOutcome result in await CallAsync(_ => procedure, kind, slots))
        {
            if (UsesOneTransaction && result.CannotRunAtOwner) return false;

            switch (result.GetProcedureResult().Span)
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

    private async Task<ItemOutcome[]> CallAsync(
        Func<KeySnapshot[], string> getProcedure, TransactionKind kind, KeySnapshot[][] slots)
    {
        ItemOutcome[] outcomes = await group.TransactAsync(Array.ConvertAll(slots, slot =>
        {
            CacheKey[] keys = Array.ConvertAll(slot, static snapshot => snapshot.Key);
            ReadOnlyMemory<byte> argument = SnapshotCodec.Encode(slot, _clock, valuesOfChangesOnly: true);
            int maxCopiedBytes = kind is TransactionKind.ReadOnly ? _maxCopiedBytes : 0;
            var call = new ProcedureCall(getProcedure(slot), kind, keys, argument) { MaxCopiedBytes = maxCopiedBytes };
            return ExpirationHold.Attach(session, group, call);
        }));
        return Array.ConvertAll(outcomes, static outcome => outcome.Error is { } error ? throw error : outcome);
    }

    private KeySnapshot[] Decode(KeySnapshot[] requested, ItemOutcome result)
    {
        ReadOnlyMemory<byte> encoded = result.GetProcedureResult();
        if (encoded.IsEmpty) throw CopyLimit.CreateError(group);
        return SnapshotCodec.TryDecode(encoded, _clock, out KeySnapshot[]? snapshots)
            && snapshots.Select(static each => each.Key).SequenceEqual(requested.Select(static each => each.Key))
                ? snapshots
                : throw new CacheException(CacheFailure.InvalidReply, "The key's owner sent an invalid snapshot.");
    }
}
