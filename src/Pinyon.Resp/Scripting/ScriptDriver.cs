using Pinyon.Procedures;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.PubSub;
using Pinyon.Resp.Scripting.Lua;
using Pinyon.Resp.Tracking;
using Pinyon.Resp.Transactions;
using Pinyon.Transactions;

namespace Pinyon.Resp.Scripting;

/// <summary>
/// Runs a script on the client's node in one attempt of a distributed transaction. It gives the script time slices, and
/// sends each command to the owner of its keys, which locks them at their first use.
/// </summary>
internal sealed class ScriptDriver(RespSession session, SessionTransaction transaction, ScriptCall call) : IDisposable
{
    /// <summary>The number of undeclared keys beyond which a script in a sharded database fails.</summary>
    public const int MaxUndeclaredKeys = 5_000;

    /// <summary>The number of used-up time slices after which a script needs a permit to compute further.</summary>
    private const int MaxSlicesWithoutPermit = 50;

    /// <summary>The number of used keys from which the error of a stopped script suggests a single owner.</summary>
    private const int MinKeysForAdvice = 10;

    private const string Advice = "Nothing was written. Use a database with placement=single-owner, or split the work";

    private readonly RespServer _server = session.Server;
    private readonly ScriptEngine _engine = session.Server.Features.GetRequired<ScriptEngine>();
    private readonly CacheGroup _group = session.Server.Node.GetGroup(session.GroupName);
    private readonly TransactionCoordinator _coordinator = transaction.Coordinator;
    private readonly TransactionPermits _permits = transaction.Permits;
    private readonly ScriptSupervisor _supervisor = new(session.Server);
    private readonly HashSet<ulong> _undeclaredKeys = [];
    private int _usedKeys;

    private bool IsSharded => !_group.Api.Local.HasSingleOwner;

    private bool UsesManyShardedKeys => IsSharded && _usedKeys >= MinKeysForAdvice;

    /// <summary>Returns the script's encoded reply.</summary>
    /// <exception cref="ScriptException">The script is invalid, or has exceeded a limit.</exception>
    public async ValueTask<ReadOnlyMemory<byte>> RunAsync(StoredCommand command)
    {
        // Lock first, so that scripts that wait for one key leave the permits to others.
        await _supervisor.WaitAsync(_group.Api.LockAsync(_coordinator, call.Keys));
        FairShare runPermits = _engine.Permits.GetShare(call.TokenId);
        await _supervisor.WaitAsync(_permits.TakeAsync(runPermits, _server.Options.ScriptTimeout));

        _permits.BeginUse();
        using ScriptRun run = await _engine.RunInTurnAsync(
            call.TokenId, () => new ScriptRun(_engine, call, command.Arguments, store: null));
        if (!_permits.Holds(runPermits)) run.ContinueWithoutPermit();
        try
        {
            await RunStepsAsync(run);
            call.Script.RecordRun(hasUsedUndeclaredKeys: false);
            return run.Result;
        }
        finally
        {
            _permits.EndUse(onIdle: null);
        }
    }

    public void Dispose() => _supervisor.Dispose();

    private async ValueTask RunStepsAsync(ScriptRun run)
    {
        Func<LuaStep> runSlice = () => run.RunSlice(_supervisor.RemainingTime);
        Action onIdle = run.ContinueWithoutPermit;
        while (true)
        {
            _permits.BeginUse();
            _supervisor.ThrowIfStopped(UsesManyShardedKeys ? Advice : null);
            _coordinator.ThrowIfAborted();
            if (run.IsDiscarded) Restart();
            LuaStep step = await _engine.RunInTurnAsync(call.TokenId, runSlice);
            if (step is LuaStep.Ended) return;

            _permits.EndUse(onIdle);
            if (step is LuaStep.Called) await ExecuteAsync(run);
            await _supervisor.PaceAsync(step);
            if (step is LuaStep.Paused && _supervisor.UsedSlices == MaxSlicesWithoutPermit)
            {
                FairShare computePermits = _engine.GetComputePermits(call.TokenId);
                await _supervisor.WaitAsync(_permits.TakeAsync(computePermits, _supervisor.RemainingTime));
            }
        }
    }

    private void Restart()
    {
        _permits.Reset();
        _permits.ExtendIdleTime();
        throw new TransactionAbortedException();
    }

    private async ValueTask ExecuteAsync(ScriptRun run)
    {
        (Command row, StoredCommand inner) = run.Pending;
        string? error = session.FindAccessError(row, inner.Arguments);
        if (row is PublishCommand) error ??= PublishCommand.FindError(session, inner.Arguments);
        if (error is not null)
        {
            run.Reply.WriteError(error);
            return;
        }

        if (IsSharded && run.CommandCount > ScriptRun.MaxShardedCommands)
        {
            throw new ScriptException(
                $"ERR Script killed: it has exceeded {ScriptRun.MaxShardedCommands} commands in a sharded database. "
                    + Advice);
        }

        switch (row)
        {
            case DataCommand data when data.CountKeys(inner.Arguments) > 0:
                await SendAsync(data, inner, run.Reply);
                break;
            case PublishCommand publish:
                run.Reply.WriteInteger(await publish.DeferAsync(_server, _group.Name, inner, _coordinator.Effects));
                break;
            case not DataCommand when row.Has(CommandFlags.Write):
                string advice = row is DatabaseCommand && IsSharded ? Advice : "Nothing was written";
                throw new ScriptException($"ERR Script killed: '{row.Name}' could not be undone here. {advice}");
            default:
                if (row is DatabaseCommand) OnUndeclaredUse(isOvertaken: call.WasOvertakenBy is not null);
                _usedKeys++;
                await ExecuteHereAsync(row, inner, run.Reply);
                break;
        }
    }

    // A pipeline lets later commands overtake a script that has never used undeclared keys.
    private void OnUndeclaredUse(bool isOvertaken)
    {
        call.Script.RecordRun(hasUsedUndeclaredKeys: true);
        if (!isOvertaken) return;
        throw new ScriptException(
            "TRYAGAIN A later command of the pipeline has already used a key that the script does not declare. "
                + "Nothing was written. List all keys in KEYS");
    }

    private void CountKeys(CacheKey[] keys)
    {
        _usedKeys += keys.Length;
        foreach (CacheKey key in keys.Where(key => !call.Declares(key.Bytes.Span)))
        {
            OnUndeclaredUse(isOvertaken: call.WasOvertakenBy?.Invoke(key) is true);
            if (!IsSharded || !_undeclaredKeys.Add(key.Hash) || _undeclaredKeys.Count <= MaxUndeclaredKeys) continue;
            throw new ScriptException(
                $"ERR Script killed: it has exceeded {MaxUndeclaredKeys} undeclared keys in a sharded database. "
                    + Advice);
        }
    }

    private async ValueTask SendAsync(DataCommand row, StoredCommand inner, RespWriter reply)
    {
        ProcedureCall procedure = RespProcedure.CreateCall(row, inner, reply.Protocol);
        CountKeys(procedure.Keys);
        if (row.FindSessionHandler(inner.Arguments) is not null)
        {
            await ExecuteHereAsync(row, inner, reply);
            return;
        }

        if (session.Features.Get<TrackingClient>() is { } tracker && row.Has(CommandFlags.ReadOnly))
        {
            await tracker.OnReadingAsync(row, inner.Arguments);
        }

        try
        {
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

    private async ValueTask ExecuteHereAsync(Command row, StoredCommand inner, RespWriter reply)
    {
        using var executor = new CommandExecutor(session) { IsForScript = true };
        executor.TryExecute(row, inner.Arguments, reply);
        await executor.CompleteAsync(reply);
    }
}
