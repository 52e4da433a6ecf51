using System.Runtime.CompilerServices;
using Pinyon.FrontEnds;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;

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
    // A full-sized pipeline reserves memory in the buffer budget that all connections share. If the budget is scarce,
    // the pipeline stays small instead, which is slower but never fails.

    /// <summary>The number of keys at which a pipeline takes no further commands.</summary>
    public const int MaxKeys = 128;

    /// <summary>The total size of a pipeline's commands, in bytes. A larger command runs alone.</summary>
    public const int MaxCommandBytes = 64 << 10;

    /// <summary>The total length of the values that are read ahead of their replies, in bytes.</summary>
    public const int MaxValueBytes = 512 << 10;

    /// <summary>Replaces <see cref="MaxKeys"/> for a pipeline without a reservation.</summary>
    public const int MaxUnreservedKeys = 16;

    /// <summary>Replaces <see cref="MaxValueBytes"/> for a pipeline without a reservation.</summary>
    public const int MaxUnreservedValueBytes = 32 << 10;

    private readonly List<ForwardedCommand> _commands = [];
    private List<Task>? _prerequisites;
    private OrderedBatch? _batch;
    private int _keyCount;
    private long _commandBytes;
    private RespWriter? _earlyReplies;
    private SlotFilter _pendingSlots;
    private PipelineOrder _order;
    private long _reservedBytes;
    private bool _isFullSized;

    public RespSession Session => session;

    public CacheGroup Group => group;

    /// <summary>The <see cref="ForwardedCommand.OverlapGroup"/> of the pipeline's commands.</summary>
    public object? OverlapGroup { get; private set; }

    /// <summary>Whether a GET that misses waits for another client to write the key.</summary>
    public bool WaitsForMissingKeys { get; } = StampedeGuard.GetTimeout(group) is not null;

    /// <summary>
    /// The writer for the reply of a command that completes before the pipeline's earlier commands, or null if the
    /// pipeline has no memory for that. The pipeline sends the reply in its turn.
    /// </summary>
    public RespWriter? EarlyReplies => _earlyReplies?.Length >= RespConnection.FlushBytes || !TryGrowToFullSize()
        ? null
        : _earlyReplies ??= new RespWriter(session.Protocol);

    /// <summary>Whether the pipeline has a single command, which therefore needs no ordering.</summary>
    public bool HasOneCommand => _commands.Count == 1;

    /// <summary>The batch of the commands. It may be used once <see cref="RunAsync"/> has been called.</summary>
    public OrderedBatch Batch => _batch ??= CreateBatch();

    /// <summary>The time at which all GETs of this pipeline stop waiting for other clients' values.</summary>
    public Deadline StampedeDeadline { get; private set; }

    /// <summary>Returns whether a data command may join the pending commands.</summary>
    public bool CanAdd(DataCommand command, CommandArguments arguments)
    {
        // In a cluster of one node, the other commands wait instead, because they then run in order and atomically.
        if (command.Route is not DataRoute.Get && group.Api.Local.IsOnlyMember) return false;
        if (OverlapGroup is not null || !_order.MayOverlap(command, arguments)) return false;
        return HasRoom(command.CountKeys(arguments), arguments.Encoded.Length);
    }

    /// <summary>Returns whether a script or a transaction may join the pending commands.</summary>
    public bool CanAdd(ForwardedCommand command) =>
        OverlapGroup == command.OverlapGroup && HasRoom(command.KeyCount, command.Bytes);

    /// <summary>
    /// Returns whether a data command may run at once, because it has one key, which this node serves and no pending
    /// command uses.
    /// </summary>
    public bool CanOvertake(DataCommand command, CommandArguments arguments)
    {
        if (command.Keys != KeyPositions.One || WaitsForMissingKeys) return false;
        int slot = group.Api.Local.GetSlot(arguments[1]);
        return group.Api.Local.Serves(slot) && !_pendingSlots.MayContain(slot);
    }

    /// <summary>Copies a command into the pipeline.</summary>
    /// <param name="command">The command's row.</param>
    /// <param name="arguments">The command's arguments.</param>
    /// <param name="startedAt">The timestamp at which the command arrived.</param>
    /// <param name="isMissing">Whether the command is a GET that has already missed.</param>
    public void Add(DataCommand command, CommandArguments arguments, long startedAt, bool isMissing)
    {
        StoredCommand stored = IsLargeSet(command, arguments) ? session.Borrow(arguments) : session.Store(arguments);
        ForwardedCommand forwarded = GetRoute(command, arguments) switch
        {
            DataRoute.Get => new ForwardedGet(command, stored, isMissing),
            DataRoute.Set when SetOptions.TryParsePlain(command, arguments, out int valueIndex, out long timeToLive) =>
                new ForwardedSet(command, stored, valueIndex, timeToLive),
            DataRoute.MultiGet => new SplitRead(command, stored),
            DataRoute.MultiSet when arguments.Count % 2 == 1 => new SplitCount(command, stored),
            DataRoute.Delete or DataRoute.Count => new SplitCount(command, stored),
            _ => new ForwardedProcedure(command, stored, _commands is [.., ForwardedProcedure last] ? last : null),
        };
        Add(forwarded, startedAt);
        _order.Add(command, arguments);

        // No further command joins a pipeline with more keys.
        for (int i = Math.Min(command.CountKeys(arguments), MaxKeys) - 1; i >= 0; i--)
        {
            _pendingSlots.Add(group.Api.Local.GetSlot(command.GetKey(arguments, i)));
        }
    }

    /// <summary>Appends a command that arrived at the timestamp <paramref name="startedAt"/>.</summary>
    public void Add(ForwardedCommand command, long startedAt)
    {
        command.StartedAt = startedAt;
        command.EarlyRepliesEnd = _earlyReplies?.Length ?? 0;
        _commands.Add(command);
        _keyCount += command.KeyCount;
        _commandBytes += command.Bytes;
        OverlapGroup = command.OverlapGroup;
        command.OnAdded(session);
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
        foreach (ForwardedCommand command in _commands) command.AddTo(this);
        foreach (ForwardedCommand command in _commands)
        {
            await ValueReplies.CopyAsync(session, early[copied..command.EarlyRepliesEnd], output);
            copied = command.EarlyRepliesEnd;
            long errorCount = output.ErrorCount;
            await FlushIfFullAsync(output);
            try
            {
                await command.WriteReplyAsync(this, output);
            }
            catch (CacheException exception)
            {
                output.WriteError(FailureErrors.ToError(exception));
            }

            recorder.Record(command.Row, command.Stored.Arguments, command.StartedAt, output.ErrorCount != errorCount);
        }

        await ValueReplies.CopyAsync(session, early[copied..], output);
        output.CountError(_earlyReplies?.ErrorCount ?? 0);
    }

    /// <summary>Replaces <see cref="Batch"/>, whose operations must all have been released.</summary>
    public void ReplaceBatch() => _batch = null;

    /// <summary>Waits until an operation of the batch has an outcome.</summary>
    /// <remarks>
    /// The wait is not cancelled when the connection closes, because a client may disconnect right after its writes.
    /// </remarks>
    public ValueTask RunUntilAsync(int index) => Batch.RunUntilAsync(index, CancellationToken.None);

    /// <inheritdoc cref="OrderedBatch.GetOutcomeAsync"/>
    public ValueTask<ItemOutcome> GetOutcomeAsync(int index) => Batch.GetOutcomeAsync(index, session.Closed);

    /// <inheritdoc cref="RespProcedure.GetRepliesAsync"/>
    public ValueTask<ReadOnlyMemory<byte>> GetRepliesAsync(ProcedureCall call, in ItemOutcome outcome) =>
        procedure.GetRepliesAsync(session, group, call, outcome);

    /// <summary>Waits for the client to read, if many reply bytes are unsent.</summary>
    public ValueTask FlushIfFullAsync(RespWriter output) =>
        output.Length >= RespConnection.FlushBytes ? session.FlushAsync() : default;

    public void Dispose()
    {
        _earlyReplies?.Dispose();
        if (_reservedBytes > 0) session.Server.Buffers.Release(_reservedBytes);
        _reservedBytes = 0;
    }

    // Nothing refers to the value of a plain SET after its reply, so the value can stay in the input buffer.
    private static bool IsLargeSet(DataCommand command, CommandArguments arguments) =>
        arguments.Encoded.Length > MaxCommandBytes
        && command.Route is DataRoute.Set
        && SetOptions.TryParsePlain(command, arguments, out _, out _);

    // On a single node, a command such as MSET stays atomic when it is too long to run at once.
    private DataRoute GetRoute(DataCommand command, CommandArguments arguments)
    {
        if (command.Route is not (DataRoute.MultiSet or DataRoute.Delete or DataRoute.Count)) return command.Route;
        bool fitsOneCall = command.CountKeys(arguments) <= session.Server.Options.MaxTransactionKeys;
        return group.Api.Local.IsOnlyMember && fitsOneCall ? DataRoute.Procedure : command.Route;
    }

    private bool HasRoom(int keys, long bytes)
    {
        if (_commandBytes + bytes > MaxCommandBytes) return false;
        int keyCount = _keyCount + keys;
        return keyCount <= MaxUnreservedKeys || (keyCount <= MaxKeys && TryGrowToFullSize());
    }

    private OrderedBatch CreateBatch()
    {
        long maxValueBytes = LocalAccessor.MaxCopiedLength;
        int earlyBytes = 2 * (_earlyReplies?.Length ?? 0); // A buffer grows by doubling.
        if (_keyCount > 1) maxValueBytes = TryGrowToFullSize() ? MaxValueBytes - earlyBytes : MaxUnreservedValueBytes;
        OrderedBatch batch =
            group.Api.CreateBatch(Math.Min(_keyCount, MaxKeys), maxValueBytes, holdsMisses: WaitsForMissingKeys);
        batch.Disconnected = session.Disconnected;
        return batch;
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

    private bool TryGrowToFullSize()
    {
        if (_isFullSized) return true;

        _isFullSized = session.Server.HasSpareMemory() && session.Server.Buffers.TryReserve(MaxValueBytes);
        if (_isFullSized) _reservedBytes += MaxValueBytes;
        return _isFullSized;
    }

    /// <summary>A Bloom filter of slots, with one hash function.</summary>
    [InlineArray(Words)]
    private struct SlotFilter
    {
        private const int Words = 16;

        private ulong _word;

        public void Add(int slot) => this[slot / 64 % Words] |= 1UL << slot;

        public readonly bool MayContain(int slot) => (this[slot / 64 % Words] & (1UL << slot)) != 0;
    }
}
