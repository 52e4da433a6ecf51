using Pinyon.Requests;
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
    // around them must not overtake. All data commands of a segment go to their keys' owner as one transaction. The
    // segment's other commands, such as PING and PUBLISH, run afterwards.
    //
    //   SET a   PUBLISH   INCR b  │ SELECT 1 │  SET c          runs as   (SET a, INCR b)  PUBLISH  SELECT 1  (SET c)
    //
    // If the keys have several owners, the segment is sent as one transaction per slot instead, and a command with
    // keys in several slots becomes another barrier. The order of the commands on each key is always kept.
    //
    // Watched keys are checked before anything runs. Those that share the first transaction's owner or slot are checked
    // within that transaction, and therefore atomically.

    /// <summary>The number of transactions with possibly large replies that are sent at once.</summary>
    private const int MaxConcurrentValueParts = 4;

    private const int SeveralSlots = -1;

    private readonly List<QueuedCommand> _queue = state.Commands;
    private readonly RespProcedure _procedure = session.Server.Features.GetRequired<RespProcedure>();
    private readonly QueuedReplies _replies = new(state.Commands.Count, session.Server.Options.MaxCommandBytes);

    /// <summary>The watched keys that have not been checked yet.</summary>
    private KeyValuePair<WatchedKey, ulong>[] _watches = [.. state.Watches];

    private bool _hasWatchedKeyChanged;

    /// <summary>The end of the segment that has turned out to have several owners, or an earlier position.</summary>
    private int _splitSegmentEnd;

    private CacheGroup Group => session.Server.Node.GetGroup(session.GroupName);

    /// <exception cref="CacheException">
    /// The watched keys could not be checked, or the transaction that checks them failed.
    /// </exception>
    public async ValueTask RunAsync()
    {
        await session.Memory.ReserveKeysAsync(Math.Max(_queue.Count, state.QueuedKeys) + _watches.Length);
        using var executor = new CommandExecutor(session);
        await using ExpirationHold? hold = MayUseKeyInSeveralTransactions() ? ExpirationHold.Begin(session) : null;
        int next = 0;
        do
        {
            // 1. Run the data commands up to the next barrier. The first round also checks the watched keys.
            int barrier = await RunDataCommandsAsync(next);
            if (_hasWatchedKeyChanged)
            {
                reply.WriteNullArray();
                return;
            }

            // 2. Write their replies, and run the commands between them and the barrier itself.
            if (next == 0) reply.WriteArrayHeader(_queue.Count);
            for (; next <= barrier && next < _queue.Count; next++)
            {
                bool hasRun = _replies.Contains(next);
                await WriteAsync(_replies.Take(next));
                if (!hasRun && StartAlone(executor, _queue[next])) await CompleteAloneAsync(executor);
            }
        }
        while (next < _queue.Count);
    }

    /// <summary>Writes the reply for a queue that a pipeline has sent as one transaction.</summary>
    public async ValueTask WriteReplyAsync(TransactionPart whole, ItemOutcome outcome)
    {
        await CompleteAsync(whole, outcome);
        reply.WriteArrayHeader(_queue.Count);
        foreach (int index in whole.Indexes) await WriteAsync(_replies.Take(index));
    }

    private static bool IsBarrier(QueuedCommand queued) => queued.Row is DataCommand data
        ? data.FindSessionHandler(queued.Call.Arguments) is not null
        : queued.Row.Has(CommandFlags.ReadOnly | CommandFlags.Write) || ChangesSession(queued.Row);

    // Returns whether a command changes the database, protocol, permissions or tracking of the commands after it.
    private static bool ChangesSession(Command command) =>
        command.Name is "select" or "hello" or "auth" or "client|tracking" or "client|caching";

    private bool MayUseKeyInSeveralTransactions() => _queue.Exists(IsBarrier)
        || (!Group.Local.IsOnlyMember && Enumerable.Range(0, _queue.Count).Any(HasSeveralSlots));

    private bool HasSeveralSlots(int index) => IsPending(index)
        && _queue[index].Row.Keys != KeyPositions.One
        && GetSlot(index) == SeveralSlots;

    // Runs the data commands from the given position to the next barrier, and returns the barrier's position.
    private async ValueTask<int> RunDataCommandsAsync(int start)
    {
        if (start >= _splitSegmentEnd)
        {
            int segmentEnd = _queue.FindIndex(start, IsBarrier) is >= 0 and var barrier ? barrier : _queue.Count;
            await PrepareAsync(start, segmentEnd);
            if (await TryRunTogetherAsync(GetPending(start, segmentEnd))) return segmentEnd;
            _splitSegmentEnd = segmentEnd;

            // The replies of one slot are held while the next slot runs.
            session.Memory.MinValueBytes = (long)SnapshotClient.CopiesPerValue * Group.TransactionHost.MaxResultLength;
        }

        int end = start;
        while (end < _splitSegmentEnd && !HasSeveralSlots(end)) end++;
        await RunBySlotAsync(GetPending(start, end));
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
            if (session.FindAccessError(row, call.Arguments) is { } error)
            {
                _replies.SetError([index], error);
            }
            else if (tracker is not null && row.Has(CommandFlags.ReadOnly))
            {
                await tracker.OnReadingAsync((DataCommand)row, call.Arguments);
            }
        }
    }

    // Runs commands as one transaction. Returns false if nothing ran because they must be split by slot.
    private async ValueTask<bool> TryRunTogetherAsync(int[] indexes)
    {
        CacheGroup group = Group;
        await CheckWatchesAsync(except: watched => indexes.Length > 0 && watched.Group == group);
        if (_hasWatchedKeyChanged || indexes.Length == 0) return true;

        var part = new TransactionPart(_queue, indexes, _watches, session.Protocol);
        ItemOutcome outcome = (await RouteAsync([part]))[0];
        if (outcome.CannotRunAtOwner) return false;

        await CompleteAsync(part, outcome);
        return true;
    }

    private async ValueTask RunBySlotAsync(int[] indexes)
    {
        CacheGroup group = Group;
        var slots = indexes.GroupBy(GetSlot).ToDictionary(slot => slot.Key, slot => slot.ToArray());

        // Choose the lowest slot with a watched key, so that transactions on the same keys are checked at one owner.
        int? guardedSlot = _watches.Select(watch => (int?)group.GetSlot(watch.Key.Key))
            .Where(slot => slots.ContainsKey(slot!.Value)).Min();
        await CheckWatchesAsync(except: watched => group.GetSlot(watched.Key) == guardedSlot);
        if (!_hasWatchedKeyChanged && guardedSlot is { } first && slots.Remove(first, out int[]? guarded))
        {
            await SendAsync([new TransactionPart(_queue, guarded, _watches, session.Protocol)]);
        }

        if (_hasWatchedKeyChanged) return;
        IEnumerable<TransactionPart> parts =
            slots.Values.Select(slot => new TransactionPart(_queue, slot, watches: [], session.Protocol));
        foreach (var similar in parts.GroupBy(static part => (part.Call.Kind, part.ReturnsValues)))
        {
            int size = similar.Key.ReturnsValues ? MaxConcurrentValueParts : slots.Count;
            foreach (TransactionPart[] chunk in similar.Chunk(size)) await SendAsync(chunk);
        }
    }

    // Compares watched keys with their current stamps, and leaves the excepted ones for a transaction to check.
    private async ValueTask CheckWatchesAsync(Func<WatchedKey, bool> except)
    {
        if (_watches.Length == 0) return;
        foreach (var watches in _watches.Where(watch => !except(watch.Key)).GroupBy(static watch => watch.Key.Group))
        {
            CacheKey[] keys = [.. watches.Select(static watch => watch.Key.Key)];
            ulong[] stamps = await StampReader.ReadAsync(session, watches.Key, keys);
            _hasWatchedKeyChanged |= !stamps.SequenceEqual(watches.Select(static watch => watch.Value));
        }

        _watches = Array.FindAll(_watches, watch => except(watch.Key));
    }

    // Sends parts of the same kind, with one request per owner.
    private async ValueTask SendAsync(TransactionPart[] parts)
    {
        ItemOutcome[] outcomes = await RouteAsync(parts);
        for (int i = 0; i < parts.Length; i++) await CompleteAsync(parts[i], outcomes[i]);
    }

    // The request is not cancelled when the connection closes, because that would leave a transaction half done.
    private async ValueTask<ItemOutcome[]> RouteAsync(TransactionPart[] parts)
    {
        try
        {
            await session.Memory.ReserveValuesAsync(_replies.Bytes);
            return await Group.TransactAsync(
                Array.ConvertAll(parts, part => ExpirationHold.Attach(session, Group, part.Call)));
        }
        catch (CacheException exception)
        {
            return Array.ConvertAll(parts, _ => ItemOutcome.FromError(exception));
        }
    }

    // Keeps the replies of a part. If watched keys remain, the part has checked them, and its failure fails EXEC.
    private async ValueTask CompleteAsync(TransactionPart part, ItemOutcome outcome)
    {
        bool checksWatches = _watches.Length > 0;
        _watches = [];
        try
        {
            ReadOnlyMemory<byte> result = await _procedure.GetRepliesAsync(session, Group, part.Call, outcome);
            _hasWatchedKeyChanged = checksWatches && result.IsEmpty;
            if (_hasWatchedKeyChanged) return;
            _replies.Set(part.Indexes, result);
        }
        catch (CacheException exception) when (!checksWatches)
        {
            _replies.SetError(part.Indexes, FailureErrors.ToError(exception));
        }

        var recorder = new CommandRecorder(session);
        foreach (int index in part.Indexes)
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
    private bool IsPending(int index) => _queue[index].Row is DataCommand command
        && command.CountKeys(_queue[index].Call.Arguments) > 0
        && !_replies.Contains(index);

    // Returns the slot of all keys of a data command, or SeveralSlots.
    private int GetSlot(int index)
    {
        CacheGroup group = Group;
        CacheKey[] keys = ((DataCommand)_queue[index].Row).GetKeys(_queue[index].Call.Arguments);
        int slot = group.GetSlot(keys[0]);
        return Array.TrueForAll(keys, key => group.GetSlot(key) == slot) ? slot : SeveralSlots;
    }
}
