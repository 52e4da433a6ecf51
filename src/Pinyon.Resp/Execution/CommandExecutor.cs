using System.Runtime.CompilerServices;
using Pinyon.Requests;
using Pinyon.Resp.Cluster;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.PubSub;
using Pinyon.Resp.Tracking;
using Pinyon.Resp.Transactions;

namespace Pinyon.Resp.Execution;

/// <summary>Executes the commands of one connection, and writes their replies in order.</summary>
internal sealed class CommandExecutor(RespSession session) : ICommandExecutor
{
    // A data command whose keys this node can serve without waiting runs at once. Any other data command starts a
    // Pipeline, which also takes the data commands that follow it, so that they share requests to other members.
    // Short scripts join a pipeline too, and so do MULTI blocks that have one owner (see PipelineOrder).
    // Any other command is a barrier: it starts after all earlier commands, and ends before the next one starts.
    // The exception is PUBLISH, of which consecutive calls run together in a PublishPipeline.

    /// <summary>The most work of a command that is not timed. A window of such commands fits in one slice.</summary>
    private const long MaxUntimedCost = WorkMeter.SliceCost / CommandWindow.MaxCommands;

    private readonly BulkStringWriter _values = new();
    private readonly RespProcedure _procedure = session.Server.Features.GetRequired<RespProcedure>();
    private readonly CommandRecorder _recorder = new(session);
    private readonly ClusterRedirector? _redirector =
        session.IsClusterMode ? session.Server.Features.GetRequired<ClusterRedirector>() : null;
    private CacheGroup? _group;
    private Pipeline? _pipeline;
    private PublishPipeline? _publishes;
    private Barrier? _barrier;

    public bool HasPending => _pipeline is not null || _publishes is not null || _barrier is not null;

    /// <summary>
    /// Whether the commands come from a script. They are never queued, although a MULTI that follows the script in a
    /// pipeline can already have opened a transaction.
    /// </summary>
    public bool IsForScript { get; init; }

    private MultiState? OpenMulti =>
        session.Features.Get<MultiState>() is { IsOpen: true } multi && !IsForScript ? multi : null;

    private CacheGroup Group => _group is { } group && group.Name == session.GroupName
        ? group
        : _group = session.Server.Node.GetGroup(session.GroupName);

    public void BeginWindow(ReadOnlySpan<ulong> keyHashes)
    {
        _recorder.BeginWindow();
        _group?.Api.Local.Prefetch(keyHashes);
    }

    public void EndWindow() => _recorder.EndWindow();

    public bool TryExecute(Command command, in CommandArguments arguments, RespWriter output)
    {
        // 1. Wait for the pending commands, unless this one can join them.
        if (_barrier is not null || _publishes?.CanAdd(command, arguments) is false) return false;
        if (FindError(command, arguments) is { } error)
        {
            if (HasPending) return false;
            Reject(command, error, output);
            return true;
        }

        // 2. Queue the command if a transaction is open. Otherwise execute it, or make it pending.
        if (OpenMulti is { } multi && !command.Has(CommandFlags.NotQueued))
        {
            if (FindQueueOutput(output) is not { } queueOutput) return false;
            multi.Queue(command, arguments, queueOutput);
            return true;
        }

        bool isTaken = command is DataCommand data
            ? TryExecuteDataCommand(data, arguments, output)
            : TryExecuteOtherCommand(command, arguments, output);
        if (isTaken) session.Features.Get<TrackingClient>()?.OnCommandCompleted(command);
        return isTaken;
    }

    public void Reject(Command? command, string error, RespWriter output)
    {
        // As in Redis, a refused EXEC also ends WATCH and reports an abort if no transaction is open.
        if (command?.Name == "exec")
        {
            session.Features.Remove<MultiState>();
            error = MultiState.ToAbortError(error);
        }
        else if (OpenMulti is { } multi)
        {
            multi.MarkDirty();
        }

        if (command is not null) _recorder.RecordRejection(command);
        output.WriteError(error);
    }

    public async ValueTask CompleteAsync(RespWriter output)
    {
        using Pipeline? pipeline = _pipeline;
        PublishPipeline? publishes = _publishes;
        Barrier? barrier = _barrier;
        _pipeline = null;
        _publishes = null;
        _barrier = null;
        if (pipeline is not null) await pipeline.RunAsync(output);
        if (publishes is not null) await publishes.RunAsync(output);
        if (barrier is not null) await RunAsync(barrier, output);
    }

    public void Dispose() => _pipeline?.Dispose();

    private static AsyncSessionHandler CreateHiddenWrite(TrackingClient tracker, DataCommand command) =>
        async (caller, call, reply) =>
        {
            ReadOnlyMemory<byte> result = await tracker.WriteWithOriginAsync(command, call);
            caller.Memory.ShrinkToReply(result.Length);
            await ValueReplies.CopyReplyAsync(caller, result, reply);
        };

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private string? FindError(Command command, in CommandArguments arguments)
    {
        if (!session.Server.Options.RunsScripts && command.Family is "scripting") return RespErrors.ScriptsOff;
        if (command is PublishCommand) return PublishCommand.FindError(session, arguments);
        if ((command as DataCommand)?.FindKeyError(arguments, session.Server.Options) is { } error) return error;
        return _redirector?.FindRedirect(command, arguments);
    }

    // Returns the writer for the replies to MULTI and to queued commands, or null if these must wait.
    private RespWriter? FindQueueOutput(RespWriter output) => _pipeline is null ? output : _pipeline.EarlyReplies;

    private bool TryExecuteOtherCommand(Command command, in CommandArguments arguments, RespWriter output)
    {
        _recorder.Flush();
        if (_pipeline is not null && command.Name is not "multi") return TryForward(command, arguments);
        if (FindQueueOutput(output) is not { } writer) return false;

        if (command is PublishCommand publish) (_publishes ??= new(session, _recorder)).Add(publish, arguments);
        else ExecuteSessionCommand(command, arguments, writer);
        return true;
    }

    // Adds a script or an EXEC to the pipeline, if possible.
    private bool TryForward(Command command, CommandArguments arguments)
    {
        if (command is not ForwardableCommand forwardable || Group.Api.Local.IsOnlyMember) return false;
        if (forwardable.Forward(session, command, arguments) is not { } forwarded) return false;
        if (_pipeline?.CanAdd(forwarded) is false) return false;

        OpenPipeline().Add(forwarded, arguments, session.NextCommandStartsAt);
        return true;
    }

    private void ExecuteSessionCommand(Command command, CommandArguments arguments, RespWriter output)
    {
        long startedAt = _recorder.GetTimestamp();
        long errorCount = output.ErrorCount;
        if (command is not AsyncSessionCommand asynchronous)
        {
            ((SessionCommand)command).Handler(session, arguments, output);
        }
        else if (asynchronous.TryComplete?.Invoke(session, arguments, output) is not true)
        {
            if (TryForward(command, arguments)) return;
            _barrier = new Barrier(command, asynchronous.Handler, session.Store(arguments));
            return;
        }

        _recorder.Record(command, arguments, startedAt, isError: output.ErrorCount != errorCount);
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private bool TryExecuteDataCommand(DataCommand command, in CommandArguments arguments, RespWriter output)
    {
        // Most commands follow no pending command, and belong to a client that tracks no keys.
        TrackingClient? tracker = session.Features.Get<TrackingClient>();
        bool isPlain = command is { SessionHandlerSelector: null, Keys.First: 1 };
        if (!isPlain || tracker is not null || _pipeline is not null) return TryOrder(command, arguments, output);

        if (!TryExecuteLocally(command, arguments, output, out bool isMissing)) Forward(command, arguments, isMissing);
        return true;
    }

    // Executes a command after the pending commands and the tracking that it depends on.
    private bool TryOrder(DataCommand command, in CommandArguments arguments, RespWriter output)
    {
        TrackingClient? tracker = session.Features.Get<TrackingClient>();
        AsyncSessionHandler? handler = command.FindSessionHandler(arguments);
        if (tracker?.HidesWrite(command, arguments) is true) handler ??= CreateHiddenWrite(tracker, command);
        if (handler is not null) return TryStartBarrier(command, handler, arguments);
        if (command.CountKeys(arguments) == 0) return TryExecuteWithoutKeys(command, arguments, output);
        if (_pipeline?.CanAdd(command, arguments) is false) return false;
        _pipeline?.RecordKeys(command, arguments);

        ValueTask tracking = command.Has(CommandFlags.ReadOnly)
            ? tracker?.OnReadingAsync(command, arguments) ?? default
            : default;
        bool isMissing = false;
        RespWriter? writer = output;
        if (_pipeline is not null) writer = _pipeline.CanOvertake(command, arguments) ? _pipeline.EarlyReplies : null;
        if (!tracking.IsCompletedSuccessfully) OpenPipeline().StartAfter(tracking.AsTask());
        else if (writer is not null && TryExecuteLocally(command, arguments, writer, out isMissing)) return true;

        Forward(command, arguments, isMissing);
        return true;
    }

    private Pipeline OpenPipeline() => _pipeline ??= new Pipeline(session, Group, _procedure, _recorder);

    private void Forward(DataCommand command, in CommandArguments arguments, bool isMissing) =>
        OpenPipeline().Add(command, arguments, session.NextCommandStartsAt, isMissing);

    private bool TryStartBarrier(DataCommand command, AsyncSessionHandler handler, in CommandArguments arguments)
    {
        if (HasPending) return false;
        _barrier = new Barrier(command, handler, session.Store(arguments));
        return true;
    }

    private bool TryExecuteWithoutKeys(DataCommand command, CommandArguments arguments, RespWriter output)
    {
        if (HasPending) return false;
        long startedAt = _recorder.GetTimestamp();
        long errorCount = output.ErrorCount;
        _procedure.RunWithoutKeys(Group, command, arguments, output);
        _recorder.Record(command, arguments, startedAt, isError: output.ErrorCount != errorCount);
        return true;
    }

    // isMissing is set for a GET that has missed, and now needs stampede protection.
    private bool TryExecuteLocally(
        DataCommand command, in CommandArguments arguments, RespWriter output, out bool isMissing)
    {
        CacheGroup group = Group;
        isMissing = false;

        // A pipeline sends a value in chunks, for which the output needs no memory of the budget.
        if (command.ReturnsValue && session.Server.IsOverdrawn) return false;

        bool isFast = command.Route is DataRoute.Set || (command.Has(CommandFlags.Fast) && command.Keys.Last == 1);
        if (!isFast) _recorder.Flush();
        long errorCount = output.ErrorCount;
        long cost = 0;
        _values.Output = output;
        bool isDone = command.Route switch
        {
            DataRoute.Get => TryGet(group, arguments, output, out isMissing),
            DataRoute.Set when SetOptions.TryParsePlain(command, arguments, out int valueIndex, out long ttl) =>
                LocalCommands.TrySet(group, arguments, valueIndex, ttl, output),
            DataRoute.MultiGet => LocalCommands.TryGetMany(group, arguments, _values),
            _ => _procedure.TryRunLocally(group, command, arguments, output, out cost),
        };
        if (!isDone) return false;

        bool isError = output.ErrorCount != errorCount;
        bool isBrief = isFast && cost + arguments.Encoded.Length <= MaxUntimedCost;
        if (isBrief && !isError && _recorder.AllowsUntimed) _recorder.RecordUntimed(command, arguments);
        else _recorder.Record(command, arguments, session.NextCommandStartsAt, isError);
        return true;
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private bool TryGet(CacheGroup group, in CommandArguments arguments, RespWriter output, out bool isMissing)
    {
        LocalReadStatus status = group.Api.Local.CopyTo(arguments.FirstKey, _values);
        isMissing = status is LocalReadStatus.Miss;
        if (isMissing && StampedeGuard.GetTimeout(group) is not null) return false;
        if (isMissing) output.WriteNull();
        if (status is LocalReadStatus.WrongType) output.WriteError(RespErrors.WrongType);
        return status is not LocalReadStatus.NeedsRequest;
    }

    private async ValueTask RunAsync(Barrier barrier, RespWriter output)
    {
        long startedAt = _recorder.GetTimestamp();
        long errorCount = output.ErrorCount;
        long flushCount = session.FlushCount;
        int replyStart = output.Length;
        try
        {
            await barrier.Handler(session, barrier.Stored, output);
        }
        catch (Exception failure) when (failure is CacheException or BufferLimitException)
        {
            // Part of the reply may have been sent. Closing the connection is then the only way to report the failure.
            if (session.FlushCount != flushCount) throw;
            output.Truncate(replyStart);
            output.WriteError(failure is CacheException cache ? FailureErrors.ToError(cache) : failure.Message);
        }

        _recorder.Record(barrier.Command, barrier.Stored.Arguments, startedAt, output.ErrorCount != errorCount);
    }

    /// <summary>A pending command that runs asynchronously and alone.</summary>
    private sealed record Barrier(Command Command, AsyncSessionHandler Handler, StoredCommand Stored);
}
