using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Transactions;
using Pinyon.Store;
using Pinyon.Transactions;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// Reads snapshots of keys from their owners, and writes changed snapshots back, with one call of
/// <see cref="SnapshotProcedures"/> per slot.
/// </summary>
/// <remarks>Its requests are not cancelled when the connection closes, which would leave a command half done.</remarks>
internal sealed class SnapshotTransfer(CacheGroup group, RespSession session)
{
    /// <summary>How often a value is in memory: as it was read, and as it is written back or returned.</summary>
    public const int CopiesPerValue = 2;

    private readonly UnixClock _clock = session.Server.Node.Api.UnixClock;

    /// <summary>The total length of the values that may be read from one slot.</summary>
    private int _maxCopiedBytes = CommandMemory.UnreservedBytes / CopiesPerValue;

    /// <summary>Returns one snapshot for each distinct key. Reserves memory for large values first.</summary>
    /// <param name="keys">The keys to read.</param>
    /// <param name="valueKeys">The keys whose values are needed, and not only their metadata.</param>
    /// <exception cref="CacheException">A key could not be read.</exception>
    public async Task<KeySnapshot[]> ReadAsync(IEnumerable<CacheKey> keys, ICollection<CacheKey> valueKeys)
    {
        KeySnapshot[][] slots = GroupBySlot(keys.Distinct().Select(static key => new KeySnapshot(key)));
        while (true)
        {
            ItemOutcome[] results = await CallAsync(GetProcedure, ProcedureKind.ReadOnly, slots);

            if (!Array.Exists(results, static result => result.NeedsMemory))
            {
                return [.. slots.Zip(results, Decode).SelectMany(static snapshots => snapshots)];
            }

            long bytes = results.Sum(static result => (long)result.OmittedLength);
            _maxCopiedBytes = CopyLimit.GetNeededBytes(group, bytes, _maxCopiedBytes);
            await SessionTransaction.ReserveValuesAsync(session, (long)CopiesPerValue * _maxCopiedBytes);
        }

        string GetProcedure(KeySnapshot[] slot) => Array.Exists(slot, snapshot => valueKeys.Contains(snapshot.Key))
            ? SnapshotProcedures.ReadValues
            : SnapshotProcedures.ReadMetadata;
    }

    /// <summary>Returns the snapshot of one key, with its value or only with its metadata.</summary>
    /// <exception cref="CacheException">The key could not be read.</exception>
    public async Task<KeySnapshot> ReadAsync(CacheKey key, bool readsValue) =>
        (await ReadAsync([key], readsValue ? [key] : []))[0];

    /// <summary>Writes the changes in <paramref name="snapshots"/> within the session's open transaction.</summary>
    /// <exception cref="TransactionAbortedException">A value does not fit, so no change may be committed.</exception>
    public async Task WriteAsync(KeySnapshot[] snapshots)
    {
        KeySnapshot[][] changed = GroupBySlot(snapshots.Where(static each => each.Change is not SnapshotChange.None));
        ItemOutcome[] outcomes = await CallAsync(_ => SnapshotProcedures.WriteChanges, ProcedureKind.Update, changed);
        Array.ForEach(outcomes, ThrowIfRefused);
    }

    private static void ThrowIfRefused(ItemOutcome outcome)
    {
        if (outcome.Value.Span is [(byte)WriteStatus.Stored]) return;
        bool isFull = outcome.Value.Span is [(byte)WriteStatus.OutOfMemory];
        throw new TransactionAbortedException(new CacheException(
            isFull ? CacheFailure.OutOfMemory : CacheFailure.TooLarge, "The value is too large for the key's owner."));
    }

    private KeySnapshot[][] GroupBySlot(IEnumerable<KeySnapshot> snapshots) =>
        [.. snapshots.GroupBy(snapshot => group.Api.GetSlot(snapshot.Key)).Select(Enumerable.ToArray)];

    private async Task<ItemOutcome[]> CallAsync(
        Func<KeySnapshot[], string> getProcedure, ProcedureKind kind, KeySnapshot[][] slots)
    {
        ItemOutcome[] outcomes = await SessionTransaction.CallAsync(session, group, Array.ConvertAll(slots, slot =>
        {
            CacheKey[] keys = Array.ConvertAll(slot, static snapshot => snapshot.Key);
            ReadOnlyMemory<byte> argument = SnapshotCodec.Encode(slot, _clock, valuesOfChangesOnly: true);
            int maxCopiedBytes = kind is ProcedureKind.ReadOnly ? _maxCopiedBytes : 0;
            return new ProcedureCall(getProcedure(slot), kind, keys, argument) { MaxCopiedBytes = maxCopiedBytes };
        }));
        return Array.ConvertAll(outcomes, static outcome => outcome.Error is { } error ? throw error : outcome);
    }

    private KeySnapshot[] Decode(KeySnapshot[] requested, ItemOutcome result)
    {
        ReadOnlyMemory<byte> encoded = result.GetProcedureResult();
        if (SnapshotProcedures.IsTooLarge(encoded)) throw CopyLimit.CreateError(group);
        return SnapshotCodec.TryDecode(encoded, _clock, out KeySnapshot[]? snapshots)
            && snapshots.Select(static each => each.Key).SequenceEqual(requested.Select(static each => each.Key))
                ? snapshots
                : throw new CacheException(CacheFailure.InvalidReply, "The key's owner sent an invalid snapshot.");
    }
}
