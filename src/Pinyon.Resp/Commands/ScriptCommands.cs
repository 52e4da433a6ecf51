using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;
using Pinyon.Resp.Keyspaces;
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
        DefineEval("eval", Write, isSha: false, "Runs a Lua script."),
        DefineEval("evalsha", Write, isSha: true, "Runs a loaded script."),
        DefineEval("eval_ro", ReadOnly, isSha: false, "Runs a Lua script that may not write."),
        DefineEval("evalsha_ro", ReadOnly, isSha: true, "Runs a loaded script that may not write."),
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

    private static ForwardableCommand DefineEval(string name, CommandFlags access, bool isSha, string summary) =>
        new(name, -3, access | NoScript | Stale, summary, (session, command, reply) =>
            EvalAsync(session, command, reply, isSha, isReadOnly: access is ReadOnly))
        {
            Keys = KeyPositions.Counted(KeyCountIndex),
            Permissions = RespPermissions.Read,
            TryComplete = (session, arguments, reply) =>
                FindShortCall(session, arguments, isSha, isReadOnly: access is ReadOnly) is { } call
                && TryEvalLocally(session, call, arguments, reply),
            Forward = (session, row, arguments) =>
                FindShortCall(session, arguments, isSha, isReadOnly: access is ReadOnly) is { Keys.Length: > 0 } call
                    ? new ForwardedScript(row, session.Store(arguments), call)
                    : null,
        };

    // Returns the call of a small script that this node knows, or null if the call needs preparation or is invalid.
    private static ScriptCall? FindShortCall(
        RespSession session, CommandArguments arguments, bool isSha, bool isReadOnly)
    {
        if (arguments.Encoded.Length > ScriptProcedure.MaxCallBytes) return null;
        if (FindKeyError(arguments, session.Server.Options) is not null) return null;
        if (session.Features.Get<TrackingClient>() is not null || SessionTransaction.IsOpen(session)) return null;
        ScriptCache cache = GetExchange(session).Cache;
        if ((isSha ? cache.Find(arguments[1]) : cache.FindBySource(arguments[1])) is not { } script) return null;

        ScriptCall call = CreateCall(session, script, arguments, isReadOnly);
        return ScriptProcedure.IsTooLarge(call, arguments) ? null : call;
    }

    private static bool TryEvalLocally(
        RespSession session, ScriptCall call, CommandArguments arguments, RespWriter reply)
    {
        ScriptProcedure procedure = session.Server.Features.GetRequired<ScriptProcedure>();
        CacheGroup group = session.Server.Node.GetGroup(session.GroupName);
        if (procedure.TryRunLocally(group, call, arguments) is not (ScriptOutcome.Completed, var result)) return false;
        ScriptExecutor.WriteResult(result.Span, reply);
        return true;
    }

    private static async ValueTask EvalAsync(
        RespSession session, StoredCommand command, RespWriter reply, bool isSha, bool isReadOnly)
    {
        try
        {
            if (FindKeyError(command.Arguments, session.Server.Options) is { } error) throw new ScriptException(error);
            Script script = isSha
                ? await GetExchange(session).FindAsync(command[1], session.TokenId)
                    ?? throw new ScriptException("NOSCRIPT No matching script. Please use EVAL.")
                : await CompileAsync(session, command[1]);
            ScriptCall call = CreateCall(session, script, command.Arguments, isReadOnly);
            await new ScriptExecutor(session, call, command).WriteReplyAsync(reply);
        }
        catch (ScriptException exception)
        {
            reply.WriteError(exception.Message);
        }
    }

    private static ScriptCall CreateCall(
        RespSession session, Script script, CommandArguments arguments, bool isReadOnly)
    {
        bool mayWrite = SessionTransaction.MayWrite(session);
        return new ScriptCall(
            script,
            ScriptProcedure.GetKeys(arguments),
            mayWrite ? RespPermissions.Read | RespPermissions.Write : RespPermissions.Read,
            isReadOnly || script.IsReadOnly,
            session.Protocol)
        {
            IsTracked = session.Features.Get<TrackingClient>() is not null,
            TokenId = session.TokenId,
        };
    }

    private static string? FindKeyError(CommandArguments arguments, RespOptions options)
    {
        if (!arguments.TryGetInt64(KeyCountIndex, out long count)) return RespErrors.NotInteger;
        if (count < 0) return "ERR Number of keys can't be negative";
        if (count > arguments.Count - ScriptCall.FirstKeyIndex)
        {
            return "ERR Number of keys can't be greater than number of args";
        }

        if (count > options.MaxTransactionKeys) return KeyspaceErrors.TooManyKeys(options.MaxTransactionKeys);
        for (int i = ScriptCall.FirstKeyIndex; i < ScriptCall.FirstKeyIndex + count; i++)
        {
            if (arguments[i].Length > CacheKey.MaxLength) return KeyspaceErrors.KeyTooLong;
        }

        return null;
    }

    // Adds a valid script to this node's cache.
    private static async ValueTask<Script> CompileAsync(RespSession session, ReadOnlyMemory<byte> source)
    {
        if (source.Length > Script.MaxBytes)
        {
            throw new ScriptException($"ERR a script can have at most {Script.MaxBytes} bytes");
        }

        ScriptCache cache = GetExchange(session).Cache;
        if (cache.FindBySource(source.Span) is { } known) return known;
        var script = new Script(source.ToArray());
        ScriptEngine engine = session.Server.Features.GetRequired<ScriptEngine>();
        string? error = await engine.FindSyntaxErrorAsync(script, session.TokenId);
        return error is null ? cache.Add(script, session.TokenId) : throw new ScriptException(error);
    }

    private static async ValueTask LoadAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        try
        {
            Script script = await CompileAsync(session, command[2]);
            await GetExchange(session).AddAsync(script, session.TokenId);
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
