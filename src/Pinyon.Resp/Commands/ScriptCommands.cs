using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;
using Pinyon.Resp.Scripting;
using Pinyon.Resp.Scripting.Lua;
using Pinyon.Resp.Tracking;
using Pinyon.Resp.Transactions;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that run and manage Lua scripts.</summary>
internal static class ScriptCommands
{
    private const int KeyCountIndex = ScriptCall.FirstKeyIndex - 1;

    public static Command[] Rows { get; } =
    [
        DefineEval("eval", Write, "Runs a Lua script."),
        DefineEval("evalsha", Write, "Runs a loaded script."),
        DefineEval("eval_ro", ReadOnly, "Runs a Lua script that may not write."),
        DefineEval("evalsha_ro", ReadOnly, "Runs a loaded script that may not write."),
        new AsyncSessionCommand("script|load", 3, NoScript | Stale, "Loads a script on all nodes.", LoadAsync)
        {
            Permissions = RespPermissions.Read,
        },
        new AsyncSessionCommand("script|exists", -3, NoScript, "Says which scripts are loaded.", ExistsAsync)
        {
            Permissions = RespPermissions.Read,
        },
        new AsyncSessionCommand("script|flush", -2, NoScript, "Removes all scripts from all nodes.", FlushAsync)
        {
            Permissions = RespPermissions.Write,
            IsNodeWide = true,
        },
        new AsyncSessionCommand("script|kill", 2, NoScript | Admin, "Stops the scripts of all nodes.", KillAsync),
    ];

    private static ForwardableCommand DefineEval(string name, CommandFlags access, string summary)
    {
        ForwardableCommand row = null!;
        return row = new(name, -3, access | NoScript | Stale, summary, EvalAsync)
        {
            Keys = KeyPositions.Counted(KeyCountIndex),
            Permissions = RespPermissions.Read,
            TryComplete = (session, arguments, reply) =>
                FindShortCall(session, row, arguments) is { } call && TryEvalLocally(session, call, arguments, reply),
            Forward = Forward,
        };

        async ValueTask EvalAsync(RespSession session, StoredCommand command, RespWriter reply)
        {
            try
            {
                Script script = await GetExchange(session).ResolveAsync(row, command, session.TokenId);
                ScriptCall call = CreateCall(session, script, row, command.Arguments);
                await new ScriptExecutor(session, call, command).WriteReplyAsync(reply);
            }
            catch (ScriptException exception)
            {
                reply.WriteError(exception.Message);
            }
        }
    }

    private static ForwardedScript? Forward(RespSession session, Command row, CommandArguments arguments)
    {
        if (FindShortCall(session, row, arguments) is not { } call) return null;
        CacheGroup group = session.Server.Node.GetGroup(session.GroupName);
        bool hasOwner = call.Keys.Length > 0 || group.Api.Local.HasSingleOwner;
        return hasOwner ? new ForwardedScript(row, session.Store(arguments), call) { Series = call.Script } : null;
    }

    // Returns the call of a small script that this node knows, or null if the call needs preparation or is invalid.
    private static ScriptCall? FindShortCall(RespSession session, Command row, CommandArguments arguments)
    {
        if (arguments.Encoded.Length > ScriptProcedure.MaxCallBytes) return null;
        if (ScriptCall.FindKeyError(arguments, session.Server.Options) is not null) return null;
        if (session.Features.Get<TrackingClient>() is not null || SessionTransaction.IsOpen(session)) return null;

        ScriptCache cache = GetExchange(session).Cache;
        Script? script = ScriptCall.HasSha(row) ? cache.Find(arguments[1]) : cache.FindBySource(arguments[1]);
        if (script is null) return null;
        ScriptCall call = CreateCall(session, script, row, arguments);
        return ScriptProcedure.IsTooLarge(call, arguments) ? null : call;
    }

    private static bool TryEvalLocally(
        RespSession session, ScriptCall call, CommandArguments arguments, RespWriter reply)
    {
        ScriptProcedure procedure = session.Server.Features.GetRequired<ScriptProcedure>();
        CacheGroup group = session.Server.Node.GetGroup(session.GroupName);
        if (!procedure.TryRunLocally(group, call, arguments, out var result) || result is null) return false;
        ScriptExecutor.WriteResult(result.Value.Span, reply);
        return true;
    }

    private static ScriptCall CreateCall(RespSession session, Script script, Command row, CommandArguments arguments)
    {
        RespPermissions permissions = RespPermissions.Read;
        if (SessionTransaction.MayWrite(session)) permissions |= RespPermissions.Write;
        return ScriptCall.Create(script, row, arguments, permissions, session.Protocol) with
        {
            IsTracked = session.Features.Get<TrackingClient>() is not null,
            TokenId = session.TokenId,
        };
    }

    private static async ValueTask LoadAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        try
        {
            Script script = await GetExchange(session).CompileAsync(command[2], session.TokenId);
            await GetExchange(session).LoadAsync(script, session.TokenId);
            reply.WriteBulkString(script.Sha);
        }
        catch (ScriptException exception)
        {
            reply.WriteError(exception.Message);
        }
    }

    private static async ValueTask ExistsAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        reply.WriteArrayHeader(command.Count - 2);
        for (int i = 2; i < command.Count; i++)
        {
            session.Closed.ThrowIfCancellationRequested();
            reply.WriteInteger(await GetExchange(session).FindAsync(command[i], session.TokenId) is null ? 0 : 1);
        }
    }

    private static async ValueTask FlushAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        if (!FlushCommands.HasOnlyFlushMode(command.Arguments, index: 2))
        {
            reply.WriteError("ERR SCRIPT FLUSH only support SYNC|ASYNC option");
            return;
        }

        await GetExchange(session).FlushAsync();
        reply.WriteOk();
    }

    private static async ValueTask KillAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        if (await GetExchange(session).KillAsync() is { } error) reply.WriteError(error);
        else reply.WriteOk();
    }

    private static ScriptExchange GetExchange(RespSession session) =>
        session.Server.Features.GetRequired<ScriptExchange>();
}
