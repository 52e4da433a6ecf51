using Pinyon.Ordering;
using Pinyon.Procedures;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Store;

namespace Pinyon.Resp.Execution;

/// <summary>
/// Collects consecutive commands of a connection, executes them as one <see cref="OrderedBatch"/>, and writes
/// their replies in order.
/// </summary>
internal sealed class Pipeline(RespSession session, CacheGroup group, RespProcedure procedure, CommandRecorder recorder)
    : IDisposable
{
    // The memory of a pipeline is bounded whatever the client sends, and whether or not the client reads its replies:
    //
    //   commands       A pipeline takes a limited number of keys and bytes. The next pipeline starts after this one.
    //   values         The batch reads only MaxValueBytes ahead of the replies. A value above 64 KB is streamed.
    //   early replies  Commands that can complete at once do so only until their replies would fill a socket write.
    //   large commands A command with more keys, or one that copies large values, waits for CommandMemory.
    //
    // PipelineMemory lowers these limits while the memory that all connections share is scarce.

    /// <summary>The number of keys at which a pipeline takes no further commands.</summary>
    public const int MaxKeys = 128;

    /// <summary>The total size of a pipeline's commands, in bytes. A larger command runs alone.</summary>
    public const int MaxCommandBytes = 64 << 10;

    /// <summary>The total length of the values that are read ahead of their replies, in bytes.</summary>
    public const int MaxValueBytes = 512 << 10;

    private readonly List<ForwardedCommand> _commands = [];
    private List<Task>? _prerequisites;
    private OrderedBatch? _batch;
    private int _keyCount;
    private long _commandBytes;
    private RespWriter? _earlyReplies;
    private KeyFilter _pendingKeys;
    private PipelineOrder _order;
    private int _position;

    /// <summary>The position of the last plain command on each key, or null until a script has joined.</summary>
    private Dictionary<ulong, int>? _lastUses;

    private PipelineMemory _memory = new(session);

    /// <summary>The number of keys that commands only set.</summary>
    private int _setCount;

    /// <summary>The command whose reply is written next.</summary>
    private ForwardedCommand? _running;

    public RespSession Session => session;

    public CacheGroup Group => group;

    /// <summary>Whether a GET that misses waits for another client to write the key.</summary>
    public bool WaitsForMissingKeys { get; } = StampedeGuard.GetTimeout(group) is not null;

    /// <summary>
    /// The writer for the reply of a command that completes before the pipeline's earlier commands, or null if the
    /// pipeline has no memory for that. The pipeline sends the reply in its turn.
    /// </summary>
    public RespWriter? EarlyReplies =>
        _earlyReplies?.Length >= RespConnection.FlushBytes || !_memory.TryGrowToFullSize()
            ? null
            : _earlyReplies ??= new RespWriter(session.Protocol);

    /// <summary>Whether the pipeline has a single command, which therefore needs no ordering.</summary>
    public bool HasOneCommand => _commands.Count == 1;

    /// <summary>The batch of the commands. It may be used once <see cref="RunAsync"/> has been called.</summary>
    public OrderedBatch Batch => _batch ??= CreateBatch();

    /// <summary>The time at which all GETs of this pipeline stop waiting for other clients' values.</summary>
    public Deadline StampedeDeadline { get; private set; }

    /// <summary>Whether all commands take effect in order, which costs nothing if they have one owner.</summary>
    private bool IsSequential { get; } = group.Api.Local.HasSingleOwner;

    /// <summary>Whether GET and MGET can wait for a value, which a procedure cannot.</summary>
    private bool WaitsForValues => WaitsForMissingKeys || group.Api.Options.HasLoader;

    /// <summary>Whether the batch has stayed small because the buffer budget is scarce.</summary>
    private bool LacksReservation => _keyCount > 1 && !_memory.IsFullSized;

    /// <summary>The number of keys for which a reply may have a value.</summary>
    private int ReadCount => _keyCount - _setCount;

    /// <summary>Returns whether a data command may join the pending commands.</summary>
    public bool CanAdd(DataCommand command, in CommandArguments arguments)
    {
        // In a cluster of one node, the other commands wait instead, because they then run in order and atomically.
        if (command.Route is not DataRoute.Get && group.Api.Local.IsOnlyMember) return false;
        if (!IsSequential && !_order.MayJoin(command, arguments)) return false;
        int keys = command.CountKeys(arguments);
        return HasRoom(keys, arguments.Encoded.Length, reads: IsSet(command) ? 0 : keys);
    }

    /// <summary>Returns whether a script or a transaction may join the pending commands.</summary>
    public bool CanAdd(ForwardedCommand command) =>
        (IsSequential || _order.MayJoin(command)) && HasRoom(command.KeyCount, command.Bytes, command.KeyCount);

    /// <summary>
    /// Returns whether a data command may run at once, because it has one key, which this node serves and no pending
    /// command uses.
    /// </summary>
    public bool CanOvertake(DataCommand command, in CommandArguments arguments)
    {
        if (IsSequential || command.Keys != KeyPositions.One || WaitsForMissingKeys) return false;
        if (!_order.MayOvertake(command, arguments)) return false;
        LocalAccessor local = group.Api.Local;
        return local.Serves(local.GetSlot(arguments[1])) && !_pendingKeys.MayContain(arguments.FirstKey.Hash);
    }

    /// <summary>Records the keys of a data command that is about to run or to be added.</summary>
    public void RecordKeys(DataCommand command, in CommandArguments arguments)
    {
        if (_lastUses is null || PipelineOrder.GetSeries(command, arguments) is not null) return;
        _position++;
        for (int i = command.CountKeys(arguments) - 1; i >= 0; i--)
        {
            _lastUses[new EntryKey(command.GetKey(arguments, i)).Hash] = _position;
        }
    }

    /// <summary>Returns a test for the keys of the commands that may overtake a script, or null if none may.</summary>
    public Predicate<CacheKey>? FindOvertakingKeys(ForwardedCommand script) =>
        _position == script.Position ? null : key => _lastUses!.GetValueOrDefault(key.Hash) > script.Position;

    /// <summary>Copies a command into the pipeline.</summary>
    /// <param name="command">The command's row.</param>
    /// <param name="arguments">The command's arguments.</param>
    /// <param name="startedAt">The timestamp at which the command arrived.</param>
    /// <param name="isMissing">Whether the command is a GET that has already missed.</param>
    public void Add(DataCommand command, in CommandArguments arguments, long startedAt, bool isMissing)
    {
        StoredCommand stored = IsLargeSet(command, arguments) ? session.Borrow(arguments) : session.Store(arguments);
        ForwardedCommand forwarded = CreateCommand(command, arguments, stored, isMissing);
        forwarded.Series = PipelineOrder.GetSeries(command, arguments);
        if (IsSet(command)) _setCount += forwarded.KeyCount;
        Add(forwarded, arguments, startedAt);
    }

    /// <summary>Appends a command that arrived at the timestamp <paramref name="startedAt"/>.</summary>
    public void Add(ForwardedCommand command, in CommandArguments arguments, long startedAt)
    {
        // A lone GET or SET is cheaper as a typed operation, but only procedures can share an ordered request.
        if (IsSequential && _commands is [{ Row: DataCommand first } lone] && CanBeProcedure(first, lone.Stored))
        {
            _commands[0] =
                new ForwardedProcedure(first, lone.Stored) { StartedAt = lone.StartedAt, KeyHash = lone.KeyHash };
        }

        command.StartedAt = startedAt;
        command.EarlyRepliesEnd = _earlyReplies?.Length ?? 0;
        command.Position = _position;
        _commands.Add(command);
        _keyCount += command.KeyCount;
        _commandBytes += command.Bytes;
        if (command.Row.Keys.First == 1) command.KeyHash = arguments.FirstKey.Hash;
        command.OnAdded(session);
        if (IsSequential) return;

        _order.Add(command, arguments);
        if (command.Row is not DataCommand && command.CanBeOvertaken) _lastUses ??= [];

        // No further command joins a pipeline with more keys.
        for (int i = Math.Min(command.Row.Keys.Count(arguments), MaxKeys) - 1; i >= 0; i--)
        {
            bool isHashed = i == 0 && command.KeyHash != 0;
            _pendingKeys.Add(isHashed ? command.KeyHash : new EntryKey(command.Row.Keys.GetKey(arguments, i)).Hash);
        }
    }

    /// <summary>Delays all commands of the pipeline until <paramref name="task"/> has completed.</summary>
    public void StartAfter(Task task) => (_prerequisites ??= []).Add(task);

    /// <summary>Executes the commands and writes their replies.</summary>
    public async ValueTask RunAsync(RespWriter output)
    {
        if (_prerequisites is not null) await Task.WhenAll(_prerequisites);
        if (_keyCount > MaxKeys)
        {
            await IoThread.LeaveAsync(); // Routing so many keys takes longer than a time slice.
            if (!await TryReserveKeysAsync(output)) return;
        }

        if (StampedeGuard.GetTimeout(group) is { } timeout)
        {
            StampedeDeadline = Deadline.After(timeout, session.Server.Time);
        }

        int copied = 0;
        ReadOnlyMemory<byte> early = _earlyReplies?.Buffer.Memory ?? default;
        foreach (ForwardedCommand command in _commands)
        {
            if (_commands.Count > 1) Batch.Series = command.Series;
            command.AddTo(this);
        }

        long? now = null;
        long writtenBytes = session.WrittenBytes + early.Length;
        foreach (ForwardedCommand command in _commands)
        {
            int earlyEnd = command.EarlyRepliesEnd;
            if (earlyEnd > copied) await ValueReplies.CopyAsync(session, early[copied..earlyEnd], output);
            copied = earlyEnd;
            long errorCount = output.ErrorCount;
            await FlushIfFullAsync(output);
            _running = command;
            try
            {
                ValueTask running = default;

                // Scripts and transactions can wait for further memory, so they must not hold a turn.
                bool mayTakeTurn = command.Row is DataCommand;
                if (command.Index is >= 0 and var at) running = mayTakeTurn ? RunInTurnAsync(at) : RunUntilAsync(at);
                if (!running.IsCompleted)
                {
                    now = null;
                    if (LacksReservation && !HasOneCommand) session.TrimOutput();
                }

                await running;
                ValueTask writing = command.WriteReplyAsync(this, output);
                if (!writing.IsCompleted) now = null;
                await writing;
            }
            catch (CacheException exception)
            {
                if (command.Index >= 0) Batch.Release(command.Index);
                output.WriteError(FailureErrors.ToError(exception));
            }

            // Commands that were answered together share one reading of the clock.
            now ??= recorder.GetTimestamp();
            bool isError = output.ErrorCount != errorCount;
            recorder.Record(command.Row, command.Stored.Arguments, command.StartedAt, isError, now);
        }

        await ValueReplies.CopyAsync(session, early[copied..], output);
        output.CountError(_earlyReplies?.ErrorCount ?? 0);
        if (ReadCount > 0) session.Memory.RecordReads(ReadCount, session.WrittenBytes - writtenBytes);
    }

    /// <summary>Replaces <see cref="Batch"/>, whose operations must all have been released.</summary>
    public void ReplaceBatch() => _batch = null;

    /// <summary>Waits until an operation of the batch has an outcome.</summary>
    /// <remarks>
    /// The wait is not cancelled when the connection closes, because a client may disconnect right after its writes.
    /// </remarks>
    public ValueTask RunUntilAsync(int index) => Batch.RunUntilAsync(index, CancellationToken.None);

    /// <inheritdoc cref="OrderedBatch.GetOutcomeAsync"/>
    public ValueTask<ItemOutcome> GetOutcomeAsync(int index) =>
        LacksReservation ? GetUnreservedOutcomeAsync(index) : Batch.GetOutcomeAsync(index, session.Closed);

    /// <summary>Works like <see cref="RunUntilAsync"/>, but a lone command may first wait for a turn.</summary>
    public ValueTask RunInTurnAsync(int index) =>
        GetTurnBytes() is > 0 and var bytes ? RunInTurnAsync(index, bytes) : RunUntilAsync(index);

    /// <summary>Reads a key whose value did not fit in a procedure's reply. A large value is streamed.</summary>
    public ValueTask<ItemOutcome> ReadOmittedAsync(CacheKey key) => LacksReservation
        ? ReadInTurnAsync(key, isRepeated: false, PipelineMemory.Copies * LocalAccessor.MaxCopiedLength)
        : group.Api.LoadAtOwnerAsync(key, isRepeated: false, session.Closed);

    /// <summary>Reads the key of a GET outside the batch. A large value is streamed.</summary>
    public ValueTask<ItemOutcome> ReadAloneAsync(CacheKey key, bool isRepeated)
    {
        // A slow loader must not hold turns. The value of a lone GET waits for no other, and is sent as it arrives.
        long turnBytes = GetTurnBytes();
        return turnBytes == 0 || group.Api.Options.HasLoader
            ? group.Api.LoadAtOwnerAsync(key, isRepeated, session.Closed)
            : ReadInTurnAsync(key, isRepeated, turnBytes);
    }

    /// <inheritdoc cref="RespProcedure.GetRepliesAsync"/>
    public ValueTask<ReadOnlyMemory<byte>> GetRepliesAsync(ProcedureCall call, in ItemOutcome outcome) =>
        procedure.GetRepliesAsync(session, group, call, outcome);

    /// <summary>Waits for the client to read, if many reply bytes are unsent.</summary>
    public ValueTask FlushIfFullAsync(RespWriter output) =>
        output.Length >= RespConnection.FlushBytes ? session.FlushAsync() : default;

    public void Dispose()
    {
        _earlyReplies?.Dispose();
        _memory.Release();
    }

    private static bool IsSet(DataCommand command) => command.Route is DataRoute.Set or DataRoute.MultiSet;

    // Nothing refers to the value of a plain SET after its reply, so the value can stay in the input buffer.
    private static bool IsLargeSet(DataCommand command, in CommandArguments arguments) =>
        arguments.Encoded.Length > MaxCommandBytes
        && command.Route is DataRoute.Set
        && SetOptions.TryParsePlain(command, arguments, out _, out _);

    private ForwardedCommand CreateCommand(
        DataCommand command, in CommandArguments arguments, StoredCommand stored, bool isMissing)
    {
        bool isProcedure = NeedsProcedure(command, arguments) && CanBeProcedure(command, stored);
        return (isProcedure ? DataRoute.Procedure : command.Route) switch
        {
            DataRoute.Get => new ForwardedGet(command, stored, isMissing),
            DataRoute.Set when SetOptions.TryParsePlain(command, arguments, out int valueIndex, out long timeToLive) =>
                new ForwardedSet(command, stored, valueIndex, timeToLive),
            DataRoute.MultiGet => new SplitRead(command, stored),
            DataRoute.MultiSet when arguments.Count % 2 == 1 => new SplitCount(command, stored),
            DataRoute.Delete or DataRoute.Count => new SplitCount(command, stored),
            _ => new ForwardedProcedure(command, stored),
        };
    }

    private bool CanBeProcedure(DataCommand command, StoredCommand stored)
    {
        if (WaitsForValues && command.Route is DataRoute.Get or DataRoute.MultiGet) return false;
        return command.CountKeys(stored.Arguments) <= session.Server.Options.MaxTransactionKeys;
    }

    // Returns whether a command that has a typed operation needs the atomicity or the order of a procedure.
    private bool NeedsProcedure(DataCommand command, in CommandArguments arguments)
    {
        bool hasOneKey = command.Route is DataRoute.Get or DataRoute.Set;
        if (IsSequential) return !hasOneKey || _commands.Count > 0;
        if (command.Route is DataRoute.Procedure or DataRoute.MultiGet) return false;

        // On a single node, a command such as MSET stays atomic when it is too long to run at once.
        return hasOneKey ? FollowsOtherCommand(command, arguments.FirstKey) : group.Api.Local.IsOnlyMember;
    }

    // Gets share a round trip with gets of the same key, and sets with sets. Any other sequence needs procedures.
    private bool FollowsOtherCommand(DataCommand command, EntryKey key)
    {
        if (!_pendingKeys.MayContain(key.Hash)) return false;
        for (int i = _commands.Count - 1; i >= 0; i--)
        {
            ForwardedCommand earlier = _commands[i];
            if (earlier.Row.Keys == KeyPositions.None) continue;
            if (!earlier.Row.Keys.GetKey(earlier.Stored.Arguments, 0).SequenceEqual(key.Bytes)) continue;
            return command.Route is DataRoute.Get ? earlier is not ForwardedGet : earlier is not ForwardedSet;
        }

        return false;
    }

    private bool HasRoom(int keys, long bytes, int reads)
    {
        int keyCount = _keyCount + keys;
        long commandBytes = _commandBytes + bytes;
        return keyCount <= MaxKeys
            && commandBytes <= MaxCommandBytes
            && _memory.TryForward(commandBytes)
            && (_memory.IsFullSized || _memory.TryCover(keyCount, commandBytes, ReadCount + reads));
    }

    private OrderedBatch CreateBatch()
    {
        long maxValueBytes = _keyCount > 1 ? ReserveValues() : LocalAccessor.MaxCopiedLength;
        OrderedBatch batch =
            group.Api.CreateBatch(Math.Min(_keyCount, MaxKeys), maxValueBytes, holdsMisses: WaitsForMissingKeys);
        batch.Disconnected = session.Disconnected;
        return batch;
    }

    // Returns the total length of the values that the batch may read ahead of their replies.
    private long ReserveValues()
    {
        int earlyBytes = 2 * (_earlyReplies?.Length ?? 0); // A buffer grows by doubling.
        if (_memory.TryGrowToFullSize()) return MaxValueBytes - earlyBytes;

        // A command with more keys has reserved the memory for them, and its bytes are in the input buffer.
        bool isCovered =
            _memory.TryCover(Math.Min(_keyCount, MaxKeys), Math.Min(_commandBytes, MaxCommandBytes), ReadCount);
        int freeBytes = HasOneCommand ? PipelineMemory.FreeMultiKeyBytes : PipelineMemory.FreeBytes;
        return isCovered ? Math.Max(_memory.EstimateValueBytes(ReadCount), freeBytes) : freeBytes;
    }

    // Returns the memory for which the pipeline's only command needs a turn, or 0 if it needs none.
    private long GetTurnBytes()
    {
        long bytes = HasOneCommand ? _memory.GetLoneCommandBytes(_commandBytes, ReadCount) : 0;
        return bytes == 0 || (_memory.TryForward(_commandBytes) && _memory.TryGrowTo(bytes)) ? 0 : bytes;
    }

    private ValueTask<TransitTurn> WaitForTurnAsync(long bytes)
    {
        LocalAccessor local = group.Api.Local;
        Member? owner = _running is { Row: DataCommand row, KeyCount: 1 } command
            ? local.GetOwner(local.GetSlot(row.GetKey(command.Stored.Arguments, 0)))
            : null;
        return TransitTurn.WaitAsync(session, owner, bytes);
    }

    private async ValueTask RunInTurnAsync(int index, long bytes)
    {
        using TransitTurn turn = await WaitForTurnAsync(bytes);
        await RunUntilAsync(index);
    }

    private async ValueTask<ItemOutcome> GetUnreservedOutcomeAsync(int index)
    {
        await RunUntilAsync(index);
        if (!Batch.NeedsRepeat(index)) return Batch[index];

        // A longer value is streamed, within the budgets for messages between members.
        int length = Batch[index].OmittedLength;
        using TransitTurn turn =
            length > LocalAccessor.MaxCopiedLength ? default : await WaitForTurnAsync(PipelineMemory.Copies * length);
        return await Batch.GetOutcomeAsync(index, session.Closed);
    }

    private async ValueTask<ItemOutcome> ReadInTurnAsync(CacheKey key, bool isRepeated, long bytes)
    {
        using TransitTurn turn = await WaitForTurnAsync(bytes);
        return await group.Api.LoadAtOwnerAsync(key, isRepeated, session.Closed);
    }

    // Reserves memory for a command with so many keys that it is alone in the pipeline, or writes its error.
    private async ValueTask<bool> TryReserveKeysAsync(RespWriter output)
    {
        try
        {
            await session.Memory.ReserveKeysAsync(_keyCount);
            return true;
        }
        catch (CacheException exception)
        {
            output.WriteError(FailureErrors.ToError(exception));
            return false;
        }
    }
}
