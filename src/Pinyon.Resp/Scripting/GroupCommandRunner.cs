using System.Text;
using Pinyon.FrontEnds;
using Pinyon.Procedures;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.PubSub;
using Pinyon.Resp.Scripting.Lua;
using Pinyon.Resp.Transactions;
using Pinyon.Transactions;

namespace Pinyon.Resp.Scripting;

/// <summary>
/// Runs the commands and scripts of a <see cref="GroupCall"/> at the single owner of their database. All keys are local
/// and locked, so a script's commands need neither a round trip nor a declaration.
/// </summary>
internal sealed class GroupCommandRunner : IDisposable
{
    /// <summary>The number of queued commands after which the runner leaves its thread to others.</summary>
    private const int CommandsPerYield = 64;

    private readonly RespServer _server;
    private readonly GroupTransaction _transaction;
    private readonly GroupCallHeader _client;
    private readonly CacheGroup _group;
    private readonly RespProcedure _procedure;
    private readonly Deadline _deadline;
    private ScriptSupervisor? _supervisor;

    private GroupCommandRunner(RespServer server, GroupTransaction transaction, GroupCallHeader client)
    {
        _server = server;
        _transaction = transaction;
        _client = client;
        CacheGroupTable groups = server.Node.Api.Groups;
        _group = groups.Find(transaction.GroupName) ?? groups.OpenUndeclared(transaction.GroupName)!;
        _procedure = server.Features.GetRequired<RespProcedure>();
        _deadline = Deadline.After(server.Options.ScriptTimeout, server.Time);
    }

    /// <summary>Exists from the first script on, so that SCRIPT KILL leaves other transactions alone.</summary>
    private ScriptSupervisor Supervisor => _supervisor ??= new ScriptSupervisor(_server);

    /// <summary>The <see cref="GroupProcedure"/> of a <see cref="GroupCall"/>.</summary>
    public static async ValueTask<ReadOnlyMemory<byte>> RunAsync(
        RespServer server, GroupTransaction transaction, ReadOnlyMemory<byte> argument)
    {
        using var runner = new GroupCommandRunner(server, transaction, GroupCallHeader.Decode(argument.Span));
        try
        {
            return await runner.RunAllAsync(argument[GroupCallHeader.Length..]);
        }
        catch (Exception failure) when (failure is ScriptException or BufferLimitException or CacheException)
        {
            transaction.Rollback();
            string error = failure is CacheException cache ? FailureErrors.ToError(cache) : failure.Message;
            return (byte[])[(byte)GroupCallOutcome.Stopped, .. Encoding.UTF8.GetBytes(error)];
        }
        catch (NotSupportedException)
        {
            transaction.Rollback();
            return (byte[])[(byte)GroupCallOutcome.NeedsLocks];
        }
    }

    public void Dispose() => _supervisor?.Dispose();

    private static StoredCommand Take(CommandParser parser, ref ReadOnlyMemory<byte> rest)
    {
        bool isValid = parser.Parse(rest.Span, out CommandArguments arguments, out int length) is ParseStatus.Complete;
        if (!isValid || rest.Span[0] != '*' || arguments.Count == 0)
        {
            throw new InvalidDataException("The call contains a malformed command.");
        }

        StoredCommand command = arguments.AttachTo(rest[..length]);
        rest = rest[length..];
        return command;
    }

    private async ValueTask<ReadOnlyMemory<byte>> RunAllAsync(ReadOnlyMemory<byte> rest)
    {
        var parser = new CommandParser();
        using var replies = new RespWriter(_client.Protocol, _server.Buffers);
        replies.WriteRaw([(byte)GroupCallOutcome.Completed]);
        for (int count = 0; !rest.IsEmpty; count++)
        {
            if (count % CommandsPerYield == 0) await IoThread.LeaveAsync();
            ThrowIfStopped();
            StoredCommand command = Take(parser, ref rest);
            int start = replies.Length;
            if (!WatchProtocol.IsStep(command.Arguments)) await RunQueuedAsync(command, replies);
            else if (!await IsUnchangedAsync(command, replies)) break;

            bool fits = replies.Length <= _group.Api.MaxResultLength;
            if (!fits || ReplyLimit.IsExceeded(replies.WrittenSpan[start..])) throw ReplyLimit.CreateTransactionError();
        }

        return replies.Detach();
    }

    private void ThrowIfStopped()
    {
        _supervisor?.ThrowIfStopped();
        _transaction.ThrowIfAborted();
    }

    private async ValueTask<bool> IsUnchangedAsync(StoredCommand check, RespWriter replies)
    {
        bool isUnchanged = false;
        await _transaction.RunAsync([new CacheKey(check[1])], Check, _deadline);
        return isUnchanged;

        void Check(IProcedureView view) =>
            isUnchanged = WatchProtocol.Execute(check.Arguments, _procedure.CreateKeyspace(view, replies), replies);
    }

    private async ValueTask RunQueuedAsync(StoredCommand command, RespWriter replies)
    {
        Command? row = _server.Commands.Resolve(command.Arguments, out string? error);
        if (row is null) replies.WriteError(error!);
        else if (row is ForwardableCommand { Family: "scripting" }) await RunScriptAsync(row, command, replies);
        else await ExecuteAsync(row, command, replies);
    }

    private async ValueTask RunScriptAsync(Command row, StoredCommand command, RespWriter replies)
    {
        ScriptEngine engine = _server.Features.Get<ScriptEngine>() ?? throw new NotSupportedException();
        Script script;
        try
        {
            script = await _server.Features.GetRequired<ScriptExchange>().ResolveAsync(row, command, _client.TokenId);
        }
        catch (ScriptException invalid)
        {
            replies.WriteError(invalid.Message);
            return;
        }

        const RespPermissions Permissions = RespPermissions.Read | RespPermissions.Write;
        ScriptCall call = ScriptCall.Create(script, row, command.Arguments, Permissions, _client.Protocol) with
        {
            TokenId = _client.TokenId,
        };
        using ScriptRun run = await engine.RunInTurnAsync(
            call.TokenId, () => new ScriptRun(engine, call, command.Arguments, store: null));
        Func<(LuaStep, Task)> runSlice = () => RunSlice(run);
        while (true)
        {
            ThrowIfStopped();
            (LuaStep step, Task execution) = await engine.RunInTurnAsync(call.TokenId, runSlice);
            if (step is LuaStep.Ended) break;
            await execution;
            await Supervisor.PaceAsync(step);
        }

        replies.WriteRaw(run.Result.Span);
    }

    // Runs a script for one time slice, or until one of its commands has to wait.
    private (LuaStep Step, Task Execution) RunSlice(ScriptRun run)
    {
        LuaStep step = run.RunSlice(Supervisor.RemainingTime);
        for (; step is LuaStep.Called; step = run.ContinueSlice())
        {
            Task execution = ExecuteAsync(run.Pending.Row, run.Pending.Call, run.Reply).AsTask();
            if (!execution.IsCompletedSuccessfully) return (step, execution);
        }

        return (step, Task.CompletedTask);
    }

    /// <exception cref="NotSupportedException">The command uses another database, or the client's session.</exception>
    private ValueTask ExecuteAsync(Command row, StoredCommand command, RespWriter reply) => row switch
    {
        DataCommand data when data.FindSessionHandler(command.Arguments) is null => ExecuteAsync(data, command, reply),
        DatabaseCommand database => database.DatabaseHandler(new(_server, _group, _transaction), command, reply),
        PublishCommand publish => PublishAsync(publish, command, reply),
        _ => throw new NotSupportedException(),
    };

    private ValueTask ExecuteAsync(DataCommand row, StoredCommand command, RespWriter reply)
    {
        int start = reply.Length;
        return _transaction.RunAsync(row.GetKeys(command.Arguments), Run, _deadline);

        void Run(IProcedureView view)
        {
            reply.Truncate(start);
            _procedure.RunHandler(view, row, command.Arguments, reply);
        }
    }

    private async ValueTask PublishAsync(PublishCommand row, StoredCommand command, RespWriter reply)
    {
        string? error = PublishCommand.FindError(_server, command.Arguments, _client.MayWriteNode);
        if (error is not null) reply.WriteError(error);
        else reply.WriteInteger(await row.DeferAsync(_server, _group.Name, command, _transaction.Effects));
    }
}
