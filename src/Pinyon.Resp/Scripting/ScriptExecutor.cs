using Pinyon.Budgets;
using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Scripting.Lua;
using Pinyon.Resp.Tracking;

namespace Pinyon.Resp.Scripting;

/// <summary>Runs one script for a client, in the first of three ways that can complete it.</summary>
/// <remarks>An attempt that gives up has changed nothing, so the next one starts the script again.</remarks>
internal sealed class ScriptExecutor(RespSession session, ScriptCall call, StoredCommand command)
{
    /// <summary>The multiple of the script timeout for which a script can run if it keeps routing writes.</summary>
    public const int MaxTimeouts = 12;

    /// <summary>The number of time slices after which a script leaves its processor idle for a millisecond.</summary>
    private const int SlicesPerPause = 16;

    /// <summary>A script's changes to a snapshot may use one part in this many of the memory for scripts.</summary>
    private const int SnapshotsPerBudget = 4;

    /// <summary>
    /// The maximum number of retries at the keys' owner for a script that exceeded the time limit of a slice, but not
    /// the instruction limit. The usual cause is that the operating system has preempted the script.
    /// </summary>
    private const int MaxOwnerRetries = 3;

    /// <summary>The number of used-up time slices after which a script needs a permit to compute further.</summary>
    private const int MaxSlicesWithoutPermit = 50;

    private const string SnapshotTooLarge =
        "ERR The script is too long or too large to run at its keys' owner, and its declared values are too large to "
        + "copy. Nothing was written. Use fewer commands, and keep arguments and replies below 32 KB";

    private const string SnapshotFull = "ERR Script killed: not enough memory for its writes. Nothing was written";

    private const string RoutingForbidden =
        "ERR The script needs more than its declared keys, which the parameter script-undeclared-keys forbids";

    /// <summary>A row with the keys of EVAL, for client tracking.</summary>
    private static readonly DataCommand DeclaredKeys = new("eval", -3, CommandFlags.ReadOnly, "", (_, _, _) => { })
    {
        Keys = KeyPositions.Counted(ScriptCall.FirstKeyIndex - 1),
    };

    private readonly RespServer _server = session.Server;
    private readonly ScriptEngine _engine = session.Server.Features.GetRequired<ScriptEngine>();
    private readonly CacheGroup _group = session.Server.Node.GetGroup(session.GroupName);
    private readonly TrackingClient? _tracker = session.Features.Get<TrackingClient>();

    /// <summary>
    /// The parameter script-undeclared-keys when the script started. A later change must not stop a script that has
    /// already written.
    /// </summary>
    private readonly bool _allowsRouting = session.Server.Features.GetRequired<ScriptEngine>().AllowsRouting;

    private long _startedAt = session.Server.Time.GetTimestamp();
    private ScriptLockClient? _locks;
    private List<MemoryBudget>? _permits;
    private int _usedSlices;
    private TimeSpan _timeLimit = session.Server.Options.ScriptTimeout;
    private volatile Progress _progress;

    /// <summary>A script leaves <see cref="Running"/> only once, so that a killed script never writes.</summary>
    private enum Progress
    {
        Running,
        Killed,
        HasWritten,
    }

    private TimeSpan RemainingTime => _timeLimit - _server.Time.GetElapsedTime(_startedAt);

    /// <summary>Stops the script after its current time slice, unless it has already written.</summary>
    public bool TryKill() => TryEnter(Progress.Killed);

    /// <summary>Copies a script's encoded reply to a client's output.</summary>
    public static void WriteResult(ReadOnlySpan<byte> result, RespWriter output)
    {
        output.WriteRaw(result);
        if (result[0] == '-') output.CountError();
    }

    /// <summary>Runs the script, and writes its reply.</summary>
    /// <param name="output">The client's output.</param>
    /// <param name="attempt">The outcome of the first attempt at the keys' owner, if a pipeline has made it.</param>
    /// <exception cref="CacheException">The declared keys could not be read or written.</exception>
    public async ValueTask WriteReplyAsync(RespWriter output, ItemOutcome? attempt = null)
    {
        ReadOnlyMemory<byte> result;
        try
        {
            result = await RunAsync(attempt);
        }
        catch (Exception exception) when (exception is ScriptException or BufferLimitException)
        {
            output.WriteError(exception.Message);
            return;
        }

        // While a slow client reads the result, either the command's reservation or the output's budget must count it.
        if (result.Length <= session.Memory.ValueBytes) await ValueReplies.CopyReplyAsync(session, result, output);
        else if (output.Buffer.TryEnsureFree(result.Length, result.Length)) WriteResult(result.Span, output);
        else output.WriteError("ERR The script has run, but the node has no memory for its reply");
    }

    /// <summary>Returns the script's encoded reply.</summary>
    /// <exception cref="ScriptException">The script is invalid, or has exceeded a limit.</exception>
    private async ValueTask<ReadOnlyMemory<byte>> RunAsync(ItemOutcome? attempt)
    {
        await session.Memory.ReserveKeysAsync(call.Keys.Length);
        if (_tracker is not null && call.Keys.Length > 0)
        {
            await _tracker.OnReadingAsync(DeclaredKeys, command.Arguments);
        }

        // 1. Run a short script at the owner of its keys, while they are locked.
        (ScriptOutcome outcome, ReadOnlyMemory<byte> reply) = await RunAtOwnerAsync(attempt);
        if (outcome is ScriptOutcome.Completed) return reply;

        // Refuse a forbidden script now, because routing its commands would write keys before the script is stopped.
        bool hasKeys = call.Keys.Length > 0;
        bool needsRouting = outcome is ScriptOutcome.NeedsRouting;
        if (hasKeys && needsRouting && !_allowsRouting) throw new ScriptException(RoutingForbidden);

        // 2. Exclude other scripts from the keys, and run the script on a snapshot of them.
        _locks = new ScriptLockClient(_group, call.Keys, _server.Time, _server.Options.ScriptTimeout);
        try
        {
            session.Features.Set(this);
            await _locks.AcquireAsync(_startedAt);
            await TakePermitAsync(_engine.Permits);
            if (hasKeys && !needsRouting)
            {
                reply = await RunOnSnapshotAsync();
                if (!reply.IsEmpty) return reply;
            }

            // 3. The script needs more than its declared keys, or they have several owners. Route each command.
            await using var hold = ExpirationHold.Begin(session);
            return await RunSlicesAsync(snapshot: null);
        }
        finally
        {
            _permits?.ForEach(static limiter => limiter.Release(1));
            session.Features.Remove<ScriptExecutor>();
            await _locks.ReleaseAsync();
        }
    }

    private async ValueTask TakePermitAsync(MemoryBudget limiter)
    {
        long waitStartedAt = _server.Time.GetTimestamp();
        if (!await limiter.WaitAsync(1, RemainingTime, CancellationToken.None))
        {
            throw new CacheException(CacheFailure.Busy, "The node is busy with long scripts. Nothing was written.");
        }

        // Waits do not count against the script's own time, which starts with its first permit.
        _startedAt = _server.Time.GetTimestamp() - (_permits is null ? 0 : waitStartedAt - _startedAt);
        (_permits ??= []).Add(limiter);
        await _locks!.RenewAsync();
    }

    // If a long script has locked the keys, retries without taking script locks. Otherwise each waiting script would
    // lock the keys in turn, and all scripts on a busy key would keep running on snapshots.
    private async ValueTask<(ScriptOutcome, ReadOnlyMemory<byte>)> RunAtOwnerAsync(ItemOutcome? attempt)
    {
        ScriptProcedure procedure = _server.Features.GetRequired<ScriptProcedure>();
        int retries = 0;
        while (true)
        {
            (ScriptOutcome outcome, ReadOnlyMemory<byte> reply) = attempt is { NeedsMemory: false } answered
                ? ScriptProcedure.Decode(answered)
                : await procedure.RunAsync(session, _group, call, command);
            attempt = null;
            if (outcome is ScriptOutcome.Locked)
            {
                await ScriptLockClient.WaitToRetryAsync(_server.Time, _startedAt, _server.Options.ScriptTimeout);
            }
            else if (outcome is ScriptOutcome.OutOfTime && retries < MaxOwnerRetries)
            {
                retries++;
                await Task.Yield();
            }
            else
            {
                return (outcome, reply);
            }
        }
    }

    // Returns an empty reply if the commands must be routed. Several owners cannot accept a snapshot's changes
    // together, so a conflict at one of them would lose the script's writes there.
    private async ValueTask<ReadOnlyMemory<byte>> RunOnSnapshotAsync()
    {
        var client = new SnapshotClient(_group, session) { UsesOneTransaction = true };
        SnapshotView? view = null;
        try
        {
            ReadOnlyMemory<byte> reply = await _server.Features.GetRequired<RespProcedure>().Snapshots.RunAsync(
                client,
                call.Kind,
                call.Keys,
                call.Keys.ToHashSet(),
                snapshot => RunSlicesAsync(view = snapshot),
                _engine.Observer);

            // Lock the keys again: they may have migrated while the script ran, and locks do not migrate.
            if (reply.IsEmpty && view is not null) await _locks!.AcquireAsync(_startedAt);
            return reply;
        }
        catch (BufferLimitException) when (view is { IsFull: true })
        {
            throw new ScriptException(SnapshotFull);
        }
        catch (CacheException failure) when (view is null && failure.Failure is CacheFailure.TooLarge)
        {
            throw new ScriptException(SnapshotTooLarge);
        }
    }

    // Returns an empty reply, and discards the snapshot's changes, if a command cannot run on the snapshot.
    private async ValueTask<ReadOnlyMemory<byte>> RunSlicesAsync(SnapshotView? snapshot)
    {
        using ScriptRun run = await _engine.RunInTurnAsync(
            () => new ScriptRun(_engine, call, command.Arguments, isBrief: false));
        snapshot?.MaxAddedBytes = _engine.Memory.MaxBytes / SnapshotsPerBudget;
        Func<LuaStep> runSlice = () => run.RunSlice(snapshot, snapshot);
        for (int slice = 1; ; slice++)
        {
            ThrowIfStopped();
            LuaStep step = await _engine.RunInTurnAsync(runSlice);
            if (step is LuaStep.Ended) return run.Result;
            if (step is LuaStep.Called && !_allowsRouting && !run.IsPendingDeclared)
            {
                throw new ScriptException(RoutingForbidden);
            }

            if (step is LuaStep.Called && snapshot is not null)
            {
                snapshot.DiscardChanges();
                return default;
            }

            if (step is LuaStep.Called) await RouteAsync(run.Pending.Row, run.Pending.Call, run.Reply);
            if (step is not LuaStep.Paused) continue;

            // A script that has written must not fail for lack of a permit.
            bool needsPermit = ++_usedSlices == MaxSlicesWithoutPermit && _progress is Progress.Running;
            if (needsPermit) await TakePermitAsync(_engine.ComputePermits);
            if (slice % SlicesPerPause == 0)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(1), _server.Time, CancellationToken.None);
            }
        }
    }

    private bool TryEnter(Progress next)
    {
        Interlocked.CompareExchange(ref _progress, next, Progress.Running);
        return _progress == next;
    }

    private void ThrowIfStopped()
    {
        if (_progress is Progress.Killed) throw new ScriptException("ERR Script killed by user with SCRIPT KILL...");
        if (RemainingTime > TimeSpan.Zero) return;
        throw new ScriptException($"ERR Script killed: it has exceeded {_timeLimit.TotalMilliseconds:F0} ms");
    }

    // Stopping a script between two routed writes leaves its work half done, such as the removal of a large tag's keys.
    private ValueTask ExtendTimeLimitAsync()
    {
        TimeSpan timeout = _server.Options.ScriptTimeout;
        TimeSpan extended = _server.Time.GetElapsedTime(_startedAt) + timeout;
        _timeLimit = extended < MaxTimeouts * timeout ? extended : MaxTimeouts * timeout;
        return _locks!.RenewAsync();
    }

    private async ValueTask RouteAsync(Command row, StoredCommand inner, RespWriter reply)
    {
        if (session.FindAccessError(row, inner.Arguments) is { } error)
        {
            reply.WriteError(error);
            return;
        }

        bool mayWrite = row.Has(CommandFlags.Write) && TryEnter(Progress.HasWritten);
        ThrowIfStopped();
        _engine.CountRoutedCall();
        if (mayWrite) await ExtendTimeLimitAsync();

        if (row is not DataCommand data || !CanSend(data, inner.Arguments))
        {
            using var executor = new CommandExecutor(session);
            executor.TryExecute(row, inner.Arguments, reply);
            await executor.CompleteAsync(reply);
            return;
        }

        if (_tracker is not null && row.Has(CommandFlags.ReadOnly))
        {
            await _tracker.OnReadingAsync(data, inner.Arguments);
        }

        try
        {
            ReadOnlyMemory<byte> encoded = await _server.Features.GetRequired<RespProcedure>()
                .SendAsync(session, _group, RespProcedure.CreateCall(data, inner, reply.Protocol));
            if (ReplyFrames.GetLength(encoded.Span) == encoded.Length) reply.WriteRaw(encoded.Span);
            else reply.WriteError("ERR The key's owner sent a malformed reply.");
        }
        catch (CacheException exception)
        {
            // The client must not repeat the whole script, as it would after TRYAGAIN.
            reply.WriteError(FailureErrors.ToError(exception).Replace("TRYAGAIN", "ERR", StringComparison.Ordinal));
        }
    }

    private static bool CanSend(DataCommand row, CommandArguments arguments) =>
        row.CountKeys(arguments) > 0 && row.FindSessionHandler(arguments) is null;
}
