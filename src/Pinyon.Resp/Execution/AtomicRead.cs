using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Transactions;

namespace Pinyon.Resp.Execution;

/// <summary>
/// Runs an MGET, EXISTS or TOUCH as one procedure if its keys have one owner, and otherwise as a read-only transaction.
/// </summary>
internal sealed class AtomicRead(Pipeline pipeline, DataCommand row, StoredCommand command, CacheKey[] keys)
{
    private readonly RespSession _session = pipeline.Session;

    /// <summary>The total length of the values that the calls may copy, or 0 while it is unknown.</summary>
    private int _maxCopiedBytes;

    /// <summary>The calls into which the command is divided.</summary>
    public OwnerCalls Parts { get; } = OwnerCalls.Create(pipeline, row, command, keys, ownerOfSlot: []);

    /// <summary>Returns the reply of each call in <see cref="Parts"/>.</summary>
    /// <param name="expectedBytes">The total length of the values in an earlier read, or 0.</param>
    /// <returns>Null if the values exceed <see cref="SplitRead.MaxAtomicBytes"/>, or an owner has failed.</returns>
    /// <exception cref="CacheException">The keys stayed locked, or the node is overloaded.</exception>
    public async ValueTask<ReadOnlyMemory<byte>[]?> RunAsync(long expectedBytes)
    {
        if (!TryAllow(expectedBytes)) return null;
        try
        {
            if (Parts.Calls.Length == 1) return await CallAsync();

            ReadOnlyMemory<byte>[]? replies = null;
            await SessionTransaction.RunAsync(_session, ProcedureKind.ReadOnly, async _ =>
            {
                replies = await CallAsync();
                return replies is not null;
            });
            return replies;
        }
        catch (CacheException failure)
            when (SplitCommand.NeedsSteps(failure) || failure.Failure is CacheFailure.OwnerUnreachable)
        {
            // A fallback node that refuses a transaction still serves plain reads.
            return null;
        }
    }

    private async ValueTask<ReadOnlyMemory<byte>[]?> CallAsync()
    {
        ProcedureCall[] calls;
        ItemOutcome[] outcomes;
        while (true)
        {
            await SessionTransaction.ReserveValuesAsync(_session, _maxCopiedBytes);
            int limit = Math.Max(_maxCopiedBytes, CommandMemory.UnreservedBytes / Parts.Calls.Length);
            calls = Array.ConvertAll(Parts.Calls, call => call with { MaxCopiedBytes = limit });
            outcomes = await SessionTransaction.CallAsync(_session, pipeline.Group, calls);
            if (!Array.Exists(outcomes, static outcome => outcome.NeedsMemory)) break;
            if (!TryAllow(outcomes.Sum(static each => (long)each.OmittedLength + each.Value.Length))) return null;
        }

        var replies = new ReadOnlyMemory<byte>[calls.Length];
        for (int i = 0; i < calls.Length; i++) replies[i] = await pipeline.GetRepliesAsync(calls[i], outcomes[i]);
        return Array.Exists(replies, ItemMover.IsError) ? null : replies;
    }

    // Allows for values that grow until the next attempt.
    private bool TryAllow(long bytes)
    {
        if (bytes > SplitRead.MaxAtomicBytes) return false;
        _maxCopiedBytes = (int)(bytes + (bytes / 8));
        return true;
    }
}
