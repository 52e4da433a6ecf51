using Pinyon.FrontEnds;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.PubSub;
using Pinyon.Resp.Scripting.Lua;
using Pinyon.Resp.Tracking;
using Pinyon.Resp.Transactions;

namespace Pinyon.Resp.Scripting;

/// <summary>
/// Runs a script on the client's node in one attempt of a distributed transaction. It gives the script time slices, and
/// sends each command to the owner of its keys, which locks them at their first use.
/// </summary>
internal sealed class ScriptDriver(RespSession session, SessionTransaction transaction)
{
    /// <summary>The multiple of the script timeout for which a script can run if it keeps writing.</summary>
    public const int MaxTimeouts = 12;

    /// <summary>The number of undeclared keys beyond which a script publishes its writes early.</summary>
    public const int MaxUndeclaredKeys = 5_000;

    /// <summary>The total size of the unsent publications beyond which a script becomes irrevocable.</summary>
    public const int MaxDeferredBytes = 64 << 10;

    /// <summary>The number of time slices after which a script leaves its processor idle for a millisecond.</summary>
    private const int SlicesPerPause = 16;

    /// <summary>The same for a script whose commands end its slices early.</summary>
    private const int StepsPerPause = 1024;

    /// <summary>The number of used-up time slices after which a script needs a permit to compute further.</summary>
    private const int MaxSlicesWithoutPermit = 50;

    private readonly RespServer _server = session.Server;
    private readonly ScriptEngine _engine = session.Server.Features.GetRequired<ScriptEngine>();
    private readonly CacheGroup _group = session.Server.Node.GetGroup(session.GroupName);
    private readonly ITransaction _coordinator = transaction.Coordinator;
    private readonly TransactionPermits _permits = transaction.Permits;
    private readonly HashSet<ulong> _undeclaredKeys = [];
    private TimeSpan _timeLimit = session.Server.Options.ScriptTimeout;
    private long _startedAt;
    private int _usedSlices;
    private int _deferredBytes;
    private volatile Progress _progress;

    /// <summary>A script leaves <see cref="Running"/> only once, so that a killed script never writes.</summary>
    private enum Progress
    {
        Running,
        Killed,
        HasAppliedWrites,
    }

    private TimeSpan RemainingTime => _timeLimit - _server.Time.GetElapsedTime(_startedAt);

    /// <summary>Stops the script after its current time slice, unless it is irrevocable and has written.</summary>
    public bool TryKill() => TryEnter(Progress.Killed);

    /// <summary>Returns the script's encoded reply.</summary>
    /// <exception cref="ScriptException">The script is invalid, or has exceeded a limit.</exception>
    public async ValueTask<ReadOnlyMemory<byte>> RunAsync(ScriptCall call, StoredCommand command)
    {
        _coordinator.MayBecomeIrrevocable = true;
        session.Features.Set(this);
        try
        {
            // Lock first, so that scripts that wait for one key leave the permits to others. Then the time starts.
            await _group.Api.LockAsync(_coordinator, call.Keys);
            FairShare runPermits = _engine.Permits.GetShare(call.TokenId);
            await _permits.TakeAsync(runPermits, _timeLimit);
            _startedAt = _server.Time.GetTimestamp();

            _permits.BeginUse();
            using ScriptRun run = await _engine.RunInTurnAsync(
                call.TokenId, () => new ScriptRun(_engine, call, command.Arguments, store: null));
            Action? onIdle = _coordinator.IsIrrevocable ? null : run.ContinueWithoutPermit;
            if (!_permits.Holds(runPermits)) onIdle?.Invoke();
            return await RunStepsAsync(call, run, onIdle);
        }
        finally
        {
            _coordinator.KeepsLocks = true;
            session.Features.Remove<ScriptDriver>();
        }
    }

    private async ValueTask<ReadOnlyMemory<byte>> RunStepsAsync(ScriptCall call, ScriptRun run, Action? onIdle)
    {
        Func<LuaStep> runSlice = () => run.RunSlice(RemainingTime);
        try
        {
            for (int steps = 1; ; steps++)
            {
                _permits.BeginUse();
                ThrowIfStopped();
                if (run.IsDiscarded) Restart();
                LuaStep step = await _engine.RunInTurnAsync(call.TokenId, runSlice);
                if (step is LuaStep.Ended) return run.Result;

                _permits.EndUse(onIdle);
                if (step is LuaStep.Paused) await PauseAsync(call);
                else await ExecuteAsync(call, run.Pending.Row, run.Pending.Call, run.Reply);
                if (steps % StepsPerPause == 0) await SleepAsync();
            }
        }
        finally
        {
            _permits.EndUse(onIdle: null);
        }
    }

    private void Restart()
    {
        _permits.Reset();
        _permits.ExtendIdleTime();
        throw new TransactionAbortedException();
    }

    private bool TryEnter(Progress next)
    {
        Interlocked.CompareExchange(ref _progress, next, Progress.Running);
        return _progress == next;
    }

    private void ThrowIfStopped()
    {
        if (_progress is Progress.Killed) throw new ScriptException("ERR Script killed by user with SCRIPT KILL...");
        _coordinator.ThrowIfAborted();
        if (RemainingTime > TimeSpan.Zero) return;

        string writes = _progress is Progress.HasAppliedWrites ? ". Its writes so far have been applied" : "";
        throw new ScriptException($"ERR Script killed: it has exceeded {_timeLimit.TotalMilliseconds:F0} ms{writes}");
    }

    private async ValueTask PauseAsync(ScriptCall call)
    {
        // A script that has published writes must not fail for lack of a permit.
        if (++_usedSlices == MaxSlicesWithoutPermit && _progress is Progress.Running)
        {
            long waitStartedAt = _server.Time.GetTimestamp();
            await _permits.TakeAsync(_engine.GetComputePermits(call.TokenId), RemainingTime);
            _startedAt += _server.Time.GetTimestamp() - waitStartedAt;
        }

        if (_usedSlices % SlicesPerPause == 0) await SleepAsync();
    }

    private Task SleepAsync() => Task.Delay(TimeSpan.FromMilliseconds(1), _server.Time, CancellationToken.None);

    private async ValueTask ExecuteAsync(ScriptCall call, Command row, StoredCommand inner, RespWriter reply)
    {
        string? error = session.FindAccessError(row, inner.Arguments);
        if (row is PublishCommand) error ??= PublishCommand.FindError(session, inner.Arguments);
        if (error is not null)
        {
            reply.WriteError(error);
            return;
        }

        bool isWrite = row.Has(CommandFlags.Write);
        if (isWrite && _coordinator.IsIrrevocable) TryEnter(Progress.HasAppliedWrites);
        ThrowIfStopped();
        if (isWrite && _undeclaredKeys.Count > 0) ExtendTimeLimit();
        switch (row)
        {
            case DataCommand data when CanSend(data, inner.Arguments):
                await SendAsync(call, data, inner, reply);
                break;
            case PublishCommand publish:
                await PublishAfterCommitAsync(publish, inner, reply);
                break;
            default:
                await ExecuteHereAsync(row, inner, reply);
                break;
        }

        static bool CanSend(DataCommand row, CommandArguments arguments) =>
            row.CountKeys(arguments) > 0 && row.FindSessionHandler(arguments) is null;
    }

    // A script that finds its own keys, such as those of a large tag, gets more time as long as it keeps writing.
    private void ExtendTimeLimit()
    {
        TimeSpan timeout = _server.Options.ScriptTimeout;
        TimeSpan extended = _server.Time.GetElapsedTime(_startedAt) + timeout;
        _timeLimit = extended < MaxTimeouts * timeout ? extended : MaxTimeouts * timeout;
    }

    private async ValueTask SendAsync(ScriptCall call, DataCommand row, StoredCommand inner, RespWriter reply)
    {
        ProcedureCall procedure = RespProcedure.CreateCall(row, inner, reply.Protocol);
        if (_undeclaredKeys.Count <= MaxUndeclaredKeys)
        {
            IEnumerable<CacheKey> undeclared = procedure.Keys.Where(key => !call.Declares(key.Bytes.Span));
            _undeclaredKeys.UnionWith(undeclared.Select(static key => key.Hash));
            if (_undeclaredKeys.Count > MaxUndeclaredKeys) _coordinator.PublishWrites();
        }

        if (session.Features.Get<TrackingClient>() is { } tracker && row.Has(CommandFlags.ReadOnly))
        {
            await tracker.OnReadingAsync(row, inner.Arguments);
        }

        try
        {
            bool readsKeys = procedure.Kind is not ProcedureKind.PlainWrite;
            bool isWithinBound = _undeclaredKeys.Count <= MaxUndeclaredKeys;
            _coordinator.KeepsLocks = isWithinBound ? readsKeys : row.ReturnedItems is not null;
            ReadOnlyMemory<byte> encoded =
                await _server.Features.GetRequired<RespProcedure>().SendAsync(session, _group, procedure);
            if (ReplyFrames.GetLength(encoded.Span) == encoded.Length) reply.WriteRaw(encoded.Span);
            else reply.WriteError("ERR The key's owner sent a malformed reply.");
        }
        catch (CacheException exception) when (exception.Failure is CacheFailure.TooLarge)
        {
            reply.WriteError(FailureErrors.ToError(exception));
        }
    }

    // The script may still restart, and a subscriber must find its writes. It therefore gets only the receivers' count.
    private async ValueTask PublishAfterCommitAsync(PublishCommand row, StoredCommand inner, RespWriter reply)
    {
        _deferredBytes += inner.Encoded.Length;
        if (_deferredBytes > MaxDeferredBytes) _coordinator.EnsureIrrevocable();
        reply.WriteInteger(await row.CountReceiversAsync(session, inner));
        await _coordinator.DeferAsync(() => row.StartAsync(session, inner));
    }

    private async ValueTask ExecuteHereAsync(Command row, StoredCommand inner, RespWriter reply)
    {
        // A command on the whole database, such as SCAN or FLUSHDB, sees no buffered writes and cannot be undone.
        _coordinator.HasWritten |= row.Has(CommandFlags.Write);
        if (row is not DataCommand && _coordinator.HasWritten) _coordinator.EnsureIrrevocable();

        using var executor = new CommandExecutor(session);
        executor.TryExecute(row, inner.Arguments, reply);
        await executor.CompleteAsync(reply);
    }
}
