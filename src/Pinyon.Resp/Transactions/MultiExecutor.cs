using Pinyon.Messages;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.PubSub;
using Pinyon.Resp.Tracking;

namespace Pinyon.Resp.Transactions;

/// <summary>Executes the commands queued since <c>MULTI</c>, and writes the reply to <c>EXEC</c>.</summary>
internal sealed class MultiExecutor(RespSession session, MultiState state, RespWriter reply)
{
    // The queue is divided into segments by barriers: commands such as SELECT and FLUSHDB, which the data commands
    // around them must not overtake. The data commands and scripts of a segment are one transaction. The segment's
    // other commands, such as PING and PUBLISH, run afterwards. A script's messages are sent at the commit, so a
    // PUBLISH before a script joins the transaction to stay ahead of them.
    //
    //   SET a   PUBLISH   INCR b  │ SELECT 1 │  SET c          runs as   (SET a, INCR b)  PUBLISH  SELECT 1  (SET c)
    //
    // If one server owns all keys, the transaction is a single call. In a database with a single owner, that holds for
    // scripts and commands such as SCAN and FLUSHDB too (see GroupCall). Otherwise DistributedExec runs it. The watched
    // keys are checked within the first transaction.
    //
    // If several segments use keys, they share one distributed transaction, which can restart. The barriers between
    // them must therefore be repeatable.
    //
    // No message is sent unless the transaction commits. A barrier that is not repeatable can make the transaction
    // start after the reply has begun. The messages of earlier segments are then held back until the commit, and a
    // failure becomes the reply of each later PUBLISH.

    private const string NoLocksError = "EXECABORT A transaction that writes must start in a database that the token "
        + "may write. Nothing was written. Select that database before MULTI.";

    private readonly List<QueuedCommand> _queue = state.Commands;
    private readonly QueuedReplies _replies = new(state.Commands.Count, session.Server.Options.MaxCommandBytes);

    /// <summary>The position of the last script that may publish, or -1.</summary>
    private readonly int _lastScriptIndex =
        state.Commands.FindLastIndex(static queued => IsScript(queued.Row) && MayWrite(queued));

    /// <summary>Sends the messages of the segments before the transaction.</summary>
    private readonly List<Func<Task>> _heldMessages = [];

    /// <summary>The watched keys that have not been checked yet.</summary>
    private KeyValuePair<WatchedKey, ulong>[] _watches = [.. state.Watches];

    private bool _hasWatchedKeyChanged;

    /// <summary>
    /// The positions of the first and the last use of a key, if a barrier is between them or a message before them.
    /// </summary>
    private (int First, int Last)? _sharedRange;

    private CacheGroup Group => session.Server.Node.GetGroup(session.GroupName);

    /// <exception cref="CacheException">The first transaction failed.</exception>
    public async ValueTask RunAsync()
    {
        await session.Memory.ReserveKeysAsync(Math.Max(_queue.Count, state.QueuedKeys) + _watches.Length);
        if (_queue.Exists(IsBarrier) && !await TryRunAllAtOwnerAsync()) _sharedRange = FindKeysAroundBarrier();
        if (FindUnrepeatableBarrier() is { } barrier) reply.WriteError(DescribeRefusal(barrier));
        else if (StartsWithoutWriteAccess()) reply.WriteError(NoLocksError);
        else await RunSegmentsAsync();
    }

    /// <summary>Writes the reply for a queue that a pipeline has sent as one transaction.</summary>
    public async ValueTask WriteReplyAsync(TransactionPart whole, ItemOutcome outcome)
    {
        if (!await TryCompleteAsync(whole, outcome) && !await TryRunInGroupAsync(whole.Indexes))
        {
            await new DistributedExec(session, _queue, _replies).RunAsync(whole.Indexes, watches: []);
        }

        Record(whole.Indexes);
        ShrinkReservation();
        reply.WriteArrayHeader(_queue.Count);
        foreach (int index in whole.Indexes) await WriteAsync(_replies.Take(index));
    }

    private static bool IsScript(Command command) => command is ForwardableCommand;

    private static bool IsPublish(QueuedCommand queued) => queued.Row is PublishCommand;

    private static bool MayWrite(QueuedCommand queued) => queued.Row.Has(CommandFlags.Write);

    private static bool IsBarrier(QueuedCommand queued)
    {
        if (queued.Row is DataCommand || IsScript(queued.Row)) return false;
        return queued.Row.Has(CommandFlags.ReadOnly | CommandFlags.Write) || ChangesSession(queued.Row);
    }

    // Returns whether a command changes the database, protocol, permissions, tracking or scripts of later commands.
    private static bool ChangesSession(Command command) =>
        command.Name is "select" or "hello" or "auth" or "client|tracking" or "client|caching"
            or "script|load" or "script|flush";

    private static bool IsUnrepeatable(Command barrier) =>
        barrier.Name is not ("select" or "script|load") && !barrier.Has(CommandFlags.ReadOnly);

    private static string DescribeRefusal(Command barrier)
    {
        string option = barrier is DatabaseCommand ? ", or use a database with placement=single-owner" : "";
        return $"EXECABORT '{barrier.Name}' cannot run between the keys of a distributed transaction. Nothing was "
            + $"written. Send it before MULTI or after EXEC{option}.";
    }

    private (int First, int Last)? FindKeysAroundBarrier()
    {
        int[] pending = [.. Enumerable.Range(0, _queue.Count).Where(IsPending)];
        if (pending is not [.., int last]) return null;
        int first = _watches.Length > 0 || ShouldStartEarly(pending[0]) ? 0 : pending[0];
        return FindBarrier(first) < last || _queue[..first].Exists(IsPublish) ? (first, last) : null;
    }

    // A transaction with a PUBLISH begins at the start of the queue if it can, so that EXEC fails as a whole.
    private bool ShouldStartEarly(int firstKey) =>
        _queue.Exists(IsPublish)
        && !_queue[..firstKey].Exists(static queued => IsBarrier(queued) && IsUnrepeatable(queued.Row));

    // The first database decides whether a transaction gets locks.
    private bool StartsWithoutWriteAccess() =>
        _sharedRange is not null && _queue.Exists(MayWrite) && !SessionTransaction.MayWrite(session);

    private Command? FindUnrepeatableBarrier() => _sharedRange is var (first, last)
        ? _queue[first..last].Where(IsBarrier).Select(static queued => queued.Row).FirstOrDefault(IsUnrepeatable)
        : null;

    private int FindBarrier(int start) =>
        _queue.FindIndex(start, IsBarrier) is >= 0 and var barrier ? barrier : _queue.Count;

    // Runs the commands on keys and on the whole database as one transaction at the database's single owner.
    private async ValueTask<bool> TryRunAllAtOwnerAsync()
    {
        if (!GroupCall.IsAvailable(session) || _queue.Exists(static queued => ChangesSession(queued.Row))) return false;
        if (_queue.Exists(static queued => IsBarrier(queued) && queued.Row is not DatabaseCommand)) return false;

        await PrepareAsync(0, _queue.Count);
        IEnumerable<int> barriers = Enumerable.Range(0, _queue.Count).Where(i => IsBarrier(_queue[i]));
        int[] indexes = [.. GetPending(0, _queue.Count).Concat(barriers).Order()];
        if (!await TryRunInGroupAsync(indexes)) return false;
        _watches = [];
        if (!_hasWatchedKeyChanged) Record(indexes);
        return true;
    }

    // Runs the segments up to the last key as one transaction, and stores the replies of their barriers too. SELECT
    // runs again when the replies are written, so that the commands without keys get the right database.
    private async ValueTask RunAcrossBarriersAsync(int start, int last)
    {
        int database = session.Database;
        string groupName = session.GroupName;
        KeyValuePair<WatchedKey, ulong>[] watches = _watches;
        ProcedureKind kind = TransactionPart.GetKind(_queue, hasWatches: watches.Length > 0);
        try
        {
            await SessionTransaction.RunAsync(session, kind, async transaction =>
            {
                Rewind();
                _heldMessages.ForEach(transaction.Coordinator.Effects.Add);
                int barrier = await RunSegmentAsync(start);
                for (; barrier < last && !_hasWatchedKeyChanged; barrier = await RunSegmentAsync(barrier + 1))
                {
                    await RunBarrierAsync(barrier);
                }

                return !_hasWatchedKeyChanged;
            });
        }
        catch (CacheException exception) when (start > 0)
        {
            Rewind();
            ReportFailure(start, GetPending(start, last + 1), exception);
        }
        finally
        {
            SelectFirstDatabase();
        }

        void Rewind()
        {
            SelectFirstDatabase();
            _watches = watches;
            for (int i = start; i <= last; i++) _replies.Take(i);
        }

        void SelectFirstDatabase()
        {
            session.Database = database;
            session.GroupName = groupName;
        }
    }

    private async ValueTask RunBarrierAsync(int index)
    {
        using var executor = new CommandExecutor(session);
        using var output = new RespWriter(session.Protocol, session.Server.Buffers);
        if (StartAlone(executor, _queue[index], output)) await executor.CompleteAsync(output);
        if (_queue[index].Row.Name is not "select") _replies.Set([index], output.Detach());
    }

    private async ValueTask RunSegmentsAsync()
    {
        using var executor = new CommandExecutor(session);
        int next = 0;
        do
        {
            // 1. Run the data commands up to the next barrier. The first round also checks the watched keys.
            if (_sharedRange is var (first, last) && next <= first && first <= FindBarrier(next))
            {
                await RunAcrossBarriersAsync(next, last);
            }

            int barrier = _hasWatchedKeyChanged ? next : await RunSegmentAsync(next);
            if (_hasWatchedKeyChanged)
            {
                reply.WriteNullArray();
                return;
            }

            // 2. Write their replies, and run the commands between them and the barrier itself.
            ShrinkReservation();
            if (next == 0) reply.WriteArrayHeader(_queue.Count);
            if (barrier < _sharedRange?.First) await HoldBackMessagesAsync(next, barrier);
            for (; next <= barrier && next < _queue.Count; next++)
            {
                bool hasRun = _replies.Contains(next);
                await WriteAsync(_replies.Take(next));
                if (!hasRun && StartAlone(executor, _queue[next], reply)) await CompleteAloneAsync(executor);
            }

            ShrinkReservation();
        }
        while (next < _queue.Count);
    }

    // Runs the data commands and scripts up to the next barrier, and returns the barrier's position.
    private async ValueTask<int> RunSegmentAsync(int start)
    {
        int end = FindBarrier(start);
        await PrepareAsync(start, end);
        int[] indexes = GetPending(start, end);
        if (indexes.Length == 0 && _watches.Length == 0) return end;
        try
        {
            if (!await TryRunAtOwnerAsync(indexes) && !await TryRunInGroupAsync(indexes))
            {
                var distributed = new DistributedExec(session, _queue, _replies);
                _hasWatchedKeyChanged = !await distributed.RunAsync(indexes, _watches);
            }
        }
        catch (CacheException exception) when (start > 0 && !session.HoldsLocks)
        {
            ReportFailure(start, indexes, exception);
        }

        _watches = [];
        if (!_hasWatchedKeyChanged) Record(indexes);
        return end;
    }

    // Fails the commands of a transaction and all remaining PUBLISH commands, because the reply to EXEC has begun.
    private void ReportFailure(int start, int[] indexes, CacheException failure)
    {
        IEnumerable<int> messages = Enumerable.Range(start, _queue.Count - start).Where(i => IsPublish(_queue[i]));
        _replies.SetError([.. indexes, .. messages], FailureErrors.ToError(failure));
    }

    // Stores the replies of the PUBLISH commands in a segment before the transaction, but does not send their messages.
    private async ValueTask HoldBackMessagesAsync(int start, int end)
    {
        string group = session.GroupName;
        for (int index = start; index < end; index++)
        {
            if (_queue[index] is not (PublishCommand row, var call)) continue;
            using var output = new RespWriter();
            string? error =
                session.FindAccessError(row, call.Arguments) ?? PublishCommand.FindError(session, call.Arguments);
            try
            {
                if (error is null) output.WriteInteger(await row.CountReceiversAsync(session.Server, call));
            }
            catch (CacheException exception)
            {
                error = FailureErrors.ToError(exception);
            }

            if (error is null) _heldMessages.Add(() => row.StartAsync(session.Server, group, call));
            else output.WriteError(error);
            _replies.Set([index], output.ToArray());
            Record([index]);
        }
    }

    // Does for a segment's data commands what the connection and the executor do before any other command. The
    // permissions are checked again because a queued SELECT or AUTH can have changed them.
    private async ValueTask PrepareAsync(int start, int end)
    {
        TrackingClient? tracker = session.Features.Get<TrackingClient>();
        foreach (int index in GetPending(start, end))
        {
            (Command row, StoredCommand call) = _queue[index];
            if (row.Has(CommandFlags.Write)) session.Writes.Add(session.GroupName, session.NextCommandStartsAt);
            if (session.FindAccessError(row, call.Arguments) is { } error)
            {
                _replies.SetError([index], error);
            }
            else if (tracker is not null && row is DataCommand data && row.Has(CommandFlags.ReadOnly))
            {
                await tracker.OnReadingAsync(data, call.Arguments);
            }
        }
    }

    // Returns false if nothing has run, because the commands need a distributed transaction.
    private async ValueTask<bool> TryRunAtOwnerAsync(int[] indexes)
    {
        CacheGroup group = Group;
        if (indexes.Length == 0 || indexes.Any(index => !TransactionPart.CanContain(_queue[index]))) return false;
        if (SessionTransaction.IsOpen(session) || _watches.Any(watch => watch.Key.Group != group)) return false;

        var part = new TransactionPart(_queue, indexes, _watches, session.Protocol, _queue.Exists(IsPublish));
        return group.Api.Local.HasOneOwner(part.Call.Keys)
            && await TryCompleteAsync(part, await group.Api.CallAsync(part.StandaloneCall, session.Disconnected));
    }

    // Returns false if nothing has run, because the commands need a distributed transaction.
    private async ValueTask<bool> TryRunInGroupAsync(int[] indexes)
    {
        if (indexes.Length == 0 || !GroupCall.IsAvailable(session)) return false;
        if (_watches.Any(watch => watch.Key.Group != Group)) return false;

        // Only the client's node can track the keys that a script reads.
        bool isTracked = session.Features.Get<TrackingClient>() is not null;
        if (isTracked && indexes.Any(index => IsScript(_queue[index].Row))) return false;

        using var commands = new RespWriter();
        foreach ((WatchedKey watched, ulong stamp) in _watches) WatchProtocol.WriteCheck(commands, watched.Key, stamp);
        foreach (int index in indexes) commands.WriteRaw(_queue[index].Call.Encoded.Span);
        ProcedureKind kind = TransactionPart.GetKind(indexes.Select(index => _queue[index]), _watches.Length > 0);
        try
        {
            if (await GroupCall.SendAsync(session, commands.Detach(), kind) is not { } result) return false;
            StoreReplies(indexes, result);
            return true;
        }
        catch (GroupCallException stopped)
        {
            throw new CacheException(CacheFailure.InvalidReply, stopped.Message);
        }
    }

    private void StoreReplies(int[] indexes, ReadOnlyMemory<byte> result)
    {
        _hasWatchedKeyChanged = _watches.Length > 0 && WatchProtocol.IsKeyChanged(result);
        if (!_hasWatchedKeyChanged) _replies.Set(indexes, result);
    }

    private async ValueTask<bool> TryCompleteAsync(TransactionPart part, ItemOutcome outcome)
    {
        outcome = await RespProcedure.RepeatWithMemoryAsync(session, Group, part.StandaloneCall, outcome);
        if (outcome.CannotRunAtOwner || outcome.IsLocked) return false;

        StoreReplies(part.Indexes, outcome.GetProcedureResult());
        return true;
    }

    private void ShrinkReservation()
    {
        session.Memory.RetainedBytes = _replies.Bytes;
        session.Memory.ShrinkToReply(length: 0);
    }

    private void Record(int[] indexes)
    {
        var recorder = new CommandRecorder(session);
        foreach (int index in indexes)
        {
            (Command row, StoredCommand call) = _queue[index];
            recorder.Record(row, call.Arguments, recorder.GetTimestamp(), _replies.IsError(index));
        }
    }

    // Writes a reply as fast as the client reads. If the client has gone, the remaining commands still run.
    private async ValueTask WriteAsync(ReadOnlyMemory<byte> encoded)
    {
        try
        {
            if (reply.Length >= RespConnection.FlushBytes) await session.FlushAsync();
            await ValueReplies.CopyReplyAsync(session, encoded, reply);
        }
        catch (OperationCanceledException)
        {
            reply.Clear();
        }
    }

    // Starts a command that is not part of a transaction, and returns whether it is still pending.
    private bool StartAlone(CommandExecutor executor, QueuedCommand queued, RespWriter output)
    {
        if (session.FindAccessError(queued.Row, queued.Call.Arguments) is { } error)
        {
            output.WriteError(error);
            return false;
        }

        int start = output.Length;
        try
        {
            executor.TryExecute(queued.Row, queued.Call.Arguments, output);
        }
        catch (BufferLimitException exception)
        {
            output.Truncate(start);
            output.WriteError(exception.Message);
        }

        return executor.HasPending;
    }

    // A closed connection cancels a read such as DBSIZE. The commands after that read must still run.
    private async ValueTask CompleteAloneAsync(CommandExecutor executor)
    {
        try
        {
            await executor.CompleteAsync(reply);
        }
        catch (OperationCanceledException)
        {
            session.Close();
            reply.Clear();
        }
    }

    private int[] GetPending(int start, int end)
    {
        bool commitsWithScript = _lastScriptIndex < end || SessionTransaction.IsOpen(session);
        IEnumerable<int> indexes = Enumerable.Range(start, end - start);
        return [.. indexes.Where(index => IsPending(index) || (commitsWithScript && IsPublishBeforeScript(index)))];
    }

    private bool IsPublishBeforeScript(int index) =>
        index < _lastScriptIndex && IsPublish(_queue[index]) && !_replies.Contains(index);

    // A data command without keys has no owner, so it runs afterwards like PING.
    private bool IsPending(int index) => !_replies.Contains(index) && _queue[index] switch
    {
        (DataCommand command, var call) => command.CountKeys(call.Arguments) > 0,
        var other => IsScript(other.Row),
    };
}
