using Pinyon.Messages;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Transactions;

namespace Pinyon.Resp.Execution;

/// <summary>
/// Collects consecutive data commands of a connection, executes them as one <see cref="OrderedBatch"/>, and writes
/// their replies in order.
/// </summary>
internal sealed class Pipeline(RespSession session, CacheGroup group, RespProcedure procedure, CommandRecorder recorder)
    : IDisposable
{
    // The memory of a pipeline is bounded whatever the client sends, and whether or not the client reads its replies:
    //
    //   commands       A pipeline takes a limited number of keys and bytes. The next pipeline starts after this one.
    //   values         The batch reads only MaxValueBytes ahead of the replies. A value above 64 KB is streamed.
    //   other replies  A write cannot be repeated if its reply is too large, so only one may return a stored value.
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

    /// <summary>Pipelines reserve memory only while less than one part in this many of the budget is used.</summary>
    private const int BudgetDivisor = 4;

    private readonly List<ForwardedCommand> _commands = [];
    private List<Task>? _prerequisites;
    private OrderedBatch? _batch;
    private ByteBuffer? _largeSet;
    private int _keyCount;
    private long _commandBytes;
    private bool _hasUnboundedReply;
    private long _reservedBytes;
    private bool _isFullSized;

    public RespSession Session => session;

    public CacheGroup Group => group;

    public RespProcedure Procedure => procedure;

    /// <summary>Whether the pipeline has a single command, which therefore needs no ordering.</summary>
    public bool HasOneCommand => _commands.Count == 1;

    /// <summary>Whether so little of the buffer budget is used that memory may be spent on speed.</summary>
    public bool HasSpareMemory => session.Server.Buffers.UsedBytes < session.Server.Buffers.MaxBytes / BudgetDivisor;

    /// <summary>The batch of the commands. It exists once <see cref="RunAsync"/> has been called.</summary>
    public OrderedBatch Batch => _batch!;

    /// <summary>The time at which all GETs of this pipeline stop waiting for other clients' values.</summary>
    public Deadline StampedeDeadline { get; private set; }

    /// <summary>Returns whether a command may join the pending commands.</summary>
    public bool CanAdd(DataCommand command, CommandArguments arguments)
    {
        // In a cluster of one node, the other commands wait instead, because they then run in order and atomically.
        if (command.Route is not DataRoute.Get && session.Server.Node.View.Links.IsEmpty) return false;
        if (_commandBytes + arguments.Encoded.Length > MaxCommandBytes) return false;
        if (_hasUnboundedReply && HasUnboundedReply(command, arguments)) return false;

        int keyCount = _keyCount + command.CountKeys(arguments);
        return keyCount <= MaxUnreservedKeys || (keyCount <= MaxKeys && TryGrowToFullSize());
    }

    /// <summary>Copies a command into the pipeline.</summary>
    /// <param name="command">The command's row.</param>
    /// <param name="arguments">The command's arguments.</param>
    /// <param name="startedAt">The timestamp at which the command arrived.</param>
    /// <param name="isMissing">Whether the command is a GET that has already missed.</param>
    public void Add(DataCommand command, CommandArguments arguments, long startedAt, bool isMissing)
    {
        StoredCommand stored = IsLargeSet(command, arguments)
            ? arguments.CopyTo(_largeSet = new ByteBuffer(budget: null))
            : session.Store(arguments);
        ForwardedCommand forwarded = command.Route switch
        {
            DataRoute.Get => new ForwardedGet(command, stored, isMissing),
            DataRoute.Set when SetOptions.TryParsePlain(command, arguments, out int valueIndex, out long timeToLive) =>
                new ForwardedSet(command, stored, valueIndex, timeToLive),
            DataRoute.MultiGet => new SplitRead(command, stored),
            DataRoute.MultiSet when arguments.Count % 2 == 1 => new SplitCount(command, stored),
            DataRoute.Delete or DataRoute.Count => new SplitCount(command, stored),
            _ => new ForwardedTransaction(command, stored, _commands.LastOrDefault() as ForwardedTransaction),
        };
        forwarded.StartedAt = startedAt;
        _commands.Add(forwarded);
        _keyCount += command.CountKeys(arguments);
        _commandBytes += arguments.Encoded.Length;
        _hasUnboundedReply |= HasUnboundedReply(command, arguments);
    }

    /// <summary>Delays all commands of the pipeline until <paramref name="task"/> has completed.</summary>
    public void StartAfter(Task task) => (_prerequisites ??= []).Add(task);

    /// <summary>Executes the commands and writes their replies.</summary>
    public async ValueTask RunAsync(RespWriter output)
    {
        if (_prerequisites is not null) await Task.WhenAll(_prerequisites);
        if (_keyCount > MaxKeys && !await TryReserveKeysAsync(output)) return;
        if (StampedeGuard.GetTimeout(group) is { } timeout)
        {
            StampedeDeadline = Deadline.After(timeout, session.Server.Time);
        }

        StartBatch(_keyCount);
        foreach (ForwardedCommand command in _commands) command.AddTo(this);
        foreach (ForwardedCommand command in _commands)
        {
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

        _largeSet?.Clear();
    }

    /// <summary>Replaces <see cref="Batch"/>, whose operations must all have been released.</summary>
    public void StartBatch(int keyCount)
    {
        long maxValueBytes = PeerResult.MaxInlineValueLength;
        if (keyCount > 1) maxValueBytes = TryGrowToFullSize() ? MaxValueBytes : MaxUnreservedValueBytes;
        _batch = group.CreateBatch(
            Math.Min(keyCount, MaxKeys), maxValueBytes, holdsMisses: StampedeGuard.GetTimeout(group) is not null);
    }

    /// <summary>Waits until an operation of the batch has an outcome.</summary>
    /// <remarks>
    /// The wait is not cancelled when the connection closes, because a client may disconnect right after its writes.
    /// </remarks>
    public ValueTask RunUntilAsync(int index) => Batch.RunUntilAsync(index, CancellationToken.None);

    /// <summary>Waits for an operation's outcome. Repeats a read whose value or result the batch omitted.</summary>
    public async ValueTask<ItemOutcome> GetOutcomeAsync(int index, PeerOperation operation, PeerItem item)
    {
        await RunUntilAsync(index);
        return Batch[index] is { Error: null, Result: { OmittedLength: > 0, Status: not PeerStatus.NeedsMemory } }
            && !operation.IsWrite()
            ? await Batch.ReadAloneAsync(operation, item, session.Closed)
            : Batch[index];
    }

    /// <summary>Waits for the client to read, if many reply bytes are unsent.</summary>
    public ValueTask FlushIfFullAsync(RespWriter output) =>
        output.Length >= RespConnection.FlushBytes ? session.FlushAsync() : default;

    public void Dispose()
    {
        if (_reservedBytes > 0) session.Server.Buffers.Release(_reservedBytes);
        _reservedBytes = 0;
    }

    // Nothing refers to the value of a plain SET after its reply, so a pooled copy can replace a large-object array.
    private static bool IsLargeSet(DataCommand command, CommandArguments arguments) =>
        arguments.Encoded.Length is > MaxCommandBytes and <= ByteBuffer.MaxPooledBytes
        && command.Route is DataRoute.Set
        && SetOptions.TryParsePlain(command, arguments, out _, out _);

    private static bool HasUnboundedReply(DataCommand command, CommandArguments arguments)
    {
        if (!command.ReturnsValue || command.GetKind(arguments) is not TransactionKind.Update) return false;
        return command.Route is not DataRoute.Set
            || (SetOptions.TryParseSet(arguments, arguments.Count, out SetOptions options) && options.ReturnsOldValue);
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

        _isFullSized = HasSpareMemory && session.Server.Buffers.TryReserve(MaxValueBytes);
        if (_isFullSized) _reservedBytes += MaxValueBytes;
        return _isFullSized;
    }
}
