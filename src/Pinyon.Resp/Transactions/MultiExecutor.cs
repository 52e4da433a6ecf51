using Pinyon.FrontEnds;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Tracking;

namespace Pinyon.Resp.Transactions;

/// <summary>Executes the commands queued since <c>MULTI</c>, and writes the reply to <c>EXEC</c>.</summary>
internal sealed class MultiExecutor(RespSession session, MultiState state, RespWriter reply)
{
    // The queue is divided into segments by barriers: commands such as SELECT and FLUSHDB, which the data commands
    // around them must not overtake. The data commands and scripts of a segment are one transaction. The segment's
    // other commands, such as PING and PUBLISH, run afterwards.
    //
    //   SET a   PUBLISH   INCR b  │ SELECT 1 │  SET c          runs as   (SET a, INCR b)  PUBLISH  SELECT 1  (SET c)
    //
    // If one server owns all keys, the transaction is a single call. Otherwise DistributedExec runs it. The watched
    // keys are checked within the first transaction.
    //
    // If several segments use keys, they share one distributed transaction. It is irrevocable if the queue has a
    // command that cannot be undone, or sees no buffered writes.

    private const string NeedsLocks =
        "EXECABORT A command such as SELECT or DBSIZE between the keys of a transaction needs write permission. "
        + "Send that command before MULTI or after EXEC.";

    private readonly List<QueuedCommand> _queue = state.Commands;
    private readonly QueuedReplies _replies = new(state.Commands.Count, session.Server.Options.MaxCommandBytes);

    /// <summary>The watched keys that have not been checked yet.</summary>
    private KeyValuePair<WatchedKey, ulong>[] _watches = [.. state.Watches];

    private bool _hasWatchedKeyChanged;

    private CacheGroup Group => session.Server.Node.GetGroup(session.GroupName);

    /// <exception cref="CacheException">The first transaction failed.</exception>
    public async ValueTask RunAsync()
    {
        await session.Memory.ReserveKeysAsync(Math.Max(_queue.Count, state.QueuedKeys) + _watches.Length);
        if (!HasKeysAroundBarrier()) await RunSegmentsAsync();
        else if (!SessionTransaction.MayWrite(session)) reply.WriteError(NeedsLocks);
        else if (CanRestart()) await RunAcrossDatabasesAsync();
        else await SessionTransaction.RunAsync(session, RunIrrevocablyAsync, TransactionMode.Irrevocable);
    }

    /// <summary>Writes the reply for a queue that a pipeline has sent as one transaction.</summary>
    public async ValueTask WriteReplyAsync(TransactionPart whole, ItemOutcome outcome)
    {
        if (!await TryCompleteAsync(whole, outcome))
        {
            await new DistributedExec(session, _queue, _replies).RunAsync(whole.Indexes, watches: []);
        }

        Record(whole.Indexes);
        ShrinkReservation();
        reply.WriteArrayHeader(_queue.Count);
        foreach (int index in whole.Indexes) await WriteAsync(_replies.Take(index));
    }

    private static bool IsScript(Command command) => command is ForwardableCommand;

    private static bool IsBarrier(QueuedCommand queued)
    {
        if (queued.Row is DataCommand || IsScript(queued.Row)) return false;
        return queued.Row.Has(CommandFlags.ReadOnly | CommandFlags.Write) || ChangesSession(queued.Row);
    }

    // Returns whether a command changes the database, protocol, permissions, tracking or scripts of later commands.
    private static bool ChangesSession(Command command) =>
        command.Name is "select" or "hello" or "auth" or "client|tracking" or "client|caching"
            or "script|load" or "script|flush";

    private bool HasKeysAroundBarrier()
    {
        if (!_queue.Exists(IsBarrier) || GetPending(0, _queue.Count) is not [.., int last] pending) return false;
        return _queue[(_watches.Length > 0 ? 0 : pending[0])..last].Exists(IsBarrier);
    }

    private bool CanRestart() =>
        _queue.TrueForAll(static queued => queued.Row is DataCommand or ForwardableCommand or { Name: "select" });

    private async ValueTask RunAcrossDatabasesAsync()
    {
        int database = session.Database;
        string groupName = session.GroupName;
        int replyStart = reply.Length;
        try
        {
            await SessionTransaction.RunAsync(session, async _ =>
            {
                Rewind();
                await RunSegmentsAsync();
                return !_hasWatchedKeyChanged;
            });
        }
        catch (CacheException)
        {
            Rewind();
            throw;
        }

        void Rewind()
        {
            session.Database = database;
            session.GroupName = groupName;
            reply.Truncate(replyStart);
            _watches = [.. state.Watches];
            for (int i = 0; i < _queue.Count; i++) _replies.Take(i);
        }
    }

    private async ValueTask<bool> RunIrrevocablyAsync(SessionTransaction transaction)
    {
        transaction.Coordinator.HasWritten = true;
        await RunSegmentsAsync();
        return true;
    }

    private async ValueTask RunSegmentsAsync()
    {
        using var executor = new CommandExecutor(session);
        int next = 0;
        do
        {
            // 1. Run the data commands up to the next barrier. The first round also checks the watched keys.
            int barrier = await RunSegmentAsync(next);
            if (_hasWatchedKeyChanged)
            {
                reply.WriteNullArray();
                return;
            }

            // 2. Write their replies, and run the commands between them and the barrier itself.
            ShrinkReservation();
            if (next == 0) reply.WriteArrayHeader(_queue.Count);
            for (; next <= barrier && next < _queue.Count; next++)
            {
                bool hasRun = _replies.Contains(next);
                await WriteAsync(_replies.Take(next));
                if (!hasRun && StartAlone(executor, _queue[next])) await CompleteAloneAsync(executor);
            }

            ShrinkReservation();
        }
        while (next < _queue.Count);
    }

    // Runs the data commands and scripts up to the next barrier, and returns the barrier's position.
    private async ValueTask<int> RunSegmentAsync(int start)
    {
        int end = _queue.FindIndex(start, IsBarrier) is >= 0 and var barrier ? barrier : _queue.Count;
        await PrepareAsync(start, end);
        int[] indexes = GetPending(start, end);
        if (indexes.Length == 0 && _watches.Length == 0) return end;
        try
        {
            if (!await TryRunAtOwnerAsync(indexes))
            {
                var distributed = new DistributedExec(session, _queue, _replies);
                _hasWatchedKeyChanged = !await distributed.RunAsync(indexes, _watches);
            }
        }
        catch (CacheException exception) when (start > 0 && !(session.HoldsLocks && CanRestart()))
        {
            // The reply has begun, so the failure cannot be reported for EXEC as a whole.
            _replies.SetError(indexes, FailureErrors.ToError(exception));
        }

        _watches = [];
        if (!_hasWatchedKeyChanged) Record(indexes);
        return end;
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

        var part = new TransactionPart(_queue, indexes, _watches, session.Protocol);
        return group.Api.Local.HasOneOwner(part.Call.Keys)
            && await TryCompleteAsync(part, await group.Api.CallAsync(part.StandaloneCall, session.Disconnected));
    }

    private async ValueTask<bool> TryCompleteAsync(TransactionPart part, ItemOutcome outcome)
    {
        outcome = await RespProcedure.RepeatWithMemoryAsync(session, Group, part.StandaloneCall, outcome);
        if (outcome.CannotRunAtOwner || outcome.IsLocked) return false;

        ReadOnlyMemory<byte> result = outcome.GetProcedureResult();
        _hasWatchedKeyChanged = _watches.Length > 0 && result.IsEmpty;
        if (!_hasWatchedKeyChanged) _replies.Set(part.Indexes, result);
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
        if (session.HoldsLocks)
        {
            if (!reply.Buffer.TryAppend(encoded.Span)) reply.WriteError(KeyspaceErrors.RepliesTooLarge);
            return;
        }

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
    private bool StartAlone(CommandExecutor executor, QueuedCommand queued)
    {
        if (session.FindAccessError(queued.Row, queued.Call.Arguments) is { } error)
        {
            reply.WriteError(error);
            return false;
        }

        int start = reply.Length;
        try
        {
            executor.TryExecute(queued.Row, queued.Call.Arguments, reply);
        }
        catch (BufferLimitException exception)
        {
            reply.Truncate(start);
            reply.WriteError(exception.Message);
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

    private int[] GetPending(int start, int end) => [.. Enumerable.Range(start, end - start).Where(IsPending)];

    // A data command without keys has no owner, so it runs afterwards like PING.
    private bool IsPending(int index) => !_replies.Contains(index) && _queue[index] switch
    {
        (DataCommand command, var call) => command.CountKeys(call.Arguments) > 0,
        var other => IsScript(other.Row),
    };
}
