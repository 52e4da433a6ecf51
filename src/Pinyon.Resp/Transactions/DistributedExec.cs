using Pinyon.Messages;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.PubSub;
using Pinyon.Resp.Scripting.Lua;
using Pinyon.Transactions;

namespace Pinyon.Resp.Transactions;

/// <summary>Runs queued data commands and scripts, whose keys have any owners, as one transaction.</summary>
internal sealed class DistributedExec(RespSession session, List<QueuedCommand> queue, QueuedReplies replies)
{
    // The commands run in rounds, with one call for each owner. A script, a PUBLISH, or a command whose own keys have
    // several owners, runs alone between two rounds. The first round also locks and checks the watched keys.
    //
    //   SET a   SET b   INCR a  │ RENAME a b │  GET b        node 1: SET a, INCR a  │ RENAME │
    //                                                        node 2: SET b          │        │ GET b

    /// <summary>The number of calls in one round, which bounds the memory of their replies.</summary>
    private const int MaxCallsPerRound = 16;

    private readonly CacheGroup _group = session.Server.Node.GetGroup(session.GroupName);
    private readonly RespProcedure _procedure = session.Server.Features.GetRequired<RespProcedure>();

    /// <summary>Whether commands share a call only within a slot, which cannot mistake their owners.</summary>
    private bool _groupsBySlot;

    /// <summary>Stores the replies. Returns false, and writes nothing, if a watched key has changed.</summary>
    /// <inheritdoc cref="TransactionCoordinator.RunAsync" path="/exception"/>
    public async ValueTask<bool> RunAsync(int[] indexes, KeyValuePair<WatchedKey, ulong>[] watches)
    {
        bool isUnchanged = false;
        ProcedureKind kind = TransactionPart.GetKind(indexes.Select(index => queue[index]), watches.Length > 0);
        await SessionTransaction.RunAsync(session, kind, RunBodyAsync, FindKeys(indexes, watches));
        return isUnchanged;

        async ValueTask<bool> RunBodyAsync(SessionTransaction transaction)
        {
            transaction.DropReplies = () => DropReplies(indexes);
            isUnchanged = await RunAttemptAsync(indexes, watches);
            return isUnchanged;
        }
    }

    // Returns the keys in the session's group, or null if a command may use keys that it does not name.
    private CacheKey[]? FindKeys(int[] indexes, KeyValuePair<WatchedKey, ulong>[] watches)
    {
        List<CacheKey> keys = [.. watches.Where(watch => watch.Key.Group == _group).Select(watch => watch.Key.Key)];
        foreach (int index in indexes)
        {
            (Command row, StoredCommand call) = queue[index];
            if (row is DataCommand data) keys.AddRange(data.GetKeys(call.Arguments));
            else if (row is not PublishCommand) return null;
        }

        return [.. keys];
    }

    private async ValueTask<bool> RunAttemptAsync(int[] indexes, KeyValuePair<WatchedKey, ulong>[] watches)
    {
        DropReplies(indexes);

        // Check a watched key together with the first commands, if it is in their group.
        var checks = watches.ToLookup(watch => watch.Key.Group == _group);
        foreach (var ofGroup in checks[false].GroupBy(static watch => watch.Key.Group))
        {
            if (!await RunRoundAsync(ofGroup.Key, [.. ofGroup], parts: [])) return false;
        }

        int next = 0;
        KeyValuePair<WatchedKey, ulong>[] uncheckedWatches = [.. checks[true]];
        while (next < indexes.Length || uncheckedWatches.Length > 0)
        {
            TransactionPart[] parts = PlanRound(indexes, ref next);
            if (!await RunRoundAsync(_group, uncheckedWatches, parts)) return false;
            uncheckedWatches = [];
            if (parts.Length == 0 && next < indexes.Length) await RunAloneAsync(indexes[next++]);
        }

        return true;
    }

    private TransactionPart[] PlanRound(int[] indexes, ref int next)
    {
        Dictionary<(string? Owner, int Slot), List<int>> calls = [];

        // Remember each slot's owner, so that a migration cannot put the commands on one key into concurrent calls.
        Dictionary<int, string> owners = [];
        for (; next < indexes.Length && calls.Count < MaxCallsPerRound; next++)
        {
            QueuedCommand queued = queue[indexes[next]];
            if (!TransactionPart.CanContain(queued)) break;
            CacheKey[] keys = ((DataCommand)queued.Row).GetKeys(queued.Call.Arguments);
            if (keys.Select(GetDestination).Distinct().ToArray() is not [var destination]) break;
            calls.TryAdd(destination, []);
            calls[destination].Add(indexes[next]);
        }

        return [.. calls.Values.Select(call => new TransactionPart(queue, [.. call], watches: [], session.Protocol))];

        (string?, int) GetDestination(CacheKey key)
        {
            int slot = _group.Api.GetSlot(key);
            owners.TryAdd(slot, _group.Api.Local.GetOwner(slot).Name);
            return _groupsBySlot ? (null, slot) : (owners[slot], 0);
        }
    }

    // Returns false if a watched key has changed.
    private async ValueTask<bool> RunRoundAsync(
        CacheGroup group, KeyValuePair<WatchedKey, ulong>[] watches, TransactionPart[] parts)
    {
        ProcedureCall[] calls =
            [.. watches.Select(watch => StampReader.CreateQuery(watch.Key.Key)), .. parts.Select(part => part.Call)];
        ItemOutcome[] outcomes = await SessionTransaction.CallAsync(session, group, calls);
        if (!_groupsBySlot && outcomes.Any(static outcome => outcome.HasSeveralOwners))
        {
            _groupsBySlot = true;
            throw new TransactionAbortedException();
        }

        for (int i = 0; i < calls.Length; i++)
        {
            ReadOnlyMemory<byte> result = await _procedure.GetRepliesAsync(session, group, calls[i], outcomes[i]);
            if (i >= watches.Length) await RetainAsync(parts[i - watches.Length].Indexes, result);
            else if (WatchProtocol.ReadStamp(result.Span) != watches[i].Value) return false;
        }

        return true;
    }

    private async ValueTask RunAloneAsync(int index)
    {
        (Command row, StoredCommand call) = queue[index];
        AsyncSessionHandler? handler = row switch
        {
            DataCommand data => data.FindSessionHandler(call.Arguments),
            PublishCommand publish => (_, _, output) => PublishAsync(publish, call, output),
            _ => ((AsyncSessionCommand)row).Handler,
        };
        if (handler is null)
        {
            ProcedureCall procedure = RespProcedure.CreateCall((DataCommand)row, call, session.Protocol);
            await RetainAsync([index], await _procedure.SendAsync(session, _group, procedure));
            return;
        }

        using var reply = new RespWriter(session.Protocol, session.Server.Buffers);
        await handler(session, call, reply);
        await RetainAsync([index], reply.Detach());
    }

    private async ValueTask PublishAsync(PublishCommand row, StoredCommand call, RespWriter reply)
    {
        DeferredEffects effects = session.Features.GetRequired<SessionTransaction>().Coordinator.Effects;
        try
        {
            if (PublishCommand.FindError(session, call.Arguments) is { } error) reply.WriteError(error);
            else reply.WriteInteger(await row.DeferAsync(session.Server, _group.Name, call, effects));
        }
        catch (ScriptException exception)
        {
            throw new TransactionAbortedException(new(CacheFailure.InvalidReply, exception.Message));
        }
    }

    // Stores replies, and reserves their memory if the calls that returned them needed no reservation.
    private ValueTask RetainAsync(int[] indexes, ReadOnlyMemory<byte> result)
    {
        bool writes = session.Features.GetRequired<SessionTransaction>().Coordinator.Mode is TransactionMode.Locking;
        if (writes && (!replies.Fits(result) || ReplyLimit.IsExceeded(result.Span)))
        {
            throw new TransactionAbortedException(ReplyLimit.CreateTransactionError());
        }

        replies.Set(indexes, result);
        session.Memory.RetainedBytes = replies.Bytes;
        return SessionTransaction.ReserveValuesAsync(session, bytes: 0);
    }

    private void DropReplies(int[] indexes)
    {
        foreach (int index in indexes) replies.Take(index);
        session.Memory.RetainedBytes = replies.Bytes;
    }
}
