using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Scripting;
using Pinyon.Resp.Scripting.Lua;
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
        new SessionCommand("script|kill", 2, NoScript | Admin, "Stops the scripts of this node's clients.", Kill),
    ];

    private static AsyncSessionCommand DefineEval(string name, CommandFlags access, bool isSha, string summary) =>
        new(name, -3, access | NoScript | Stale, summary, (session, command, reply) =>
            EvalAsync(session, command, reply, isSha, isReadOnly: access is ReadOnly))
        {
            Keys = KeyPositions.Counted(KeyCountIndex),
            Permissions = RespPermissions.Read,
        };

    private static async ValueTask EvalAsync(
        RespSession session, StoredCommand command, RespWriter reply, bool isSha, bool isReadOnly)
    {
        ReadOnlyMemory<byte> result;
        try
        {
            CheckKeys(command.Arguments, session.Server.Options);
            Script script = isSha
                ? await GetExchange(session).FindAsync(command.Arguments.Quote(1))
                    ?? throw new ScriptException("NOSCRIPT No matching script. Please use EVAL.")
                : GetExchange(session).Cache.Add(Compile(session, command[1].Span));

            bool mayWrite = session.Grant?.AllowsGroup(session.GroupName, RespPermissions.Write) is true;
            var call = new ScriptCall(
                script,
                ScriptProcedure.GetKeys(command.Arguments),
                mayWrite ? RespPermissions.Read | RespPermissions.Write : RespPermissions.Read,
                isReadOnly || script.IsReadOnly,
                session.Protocol);
            result = await new ScriptExecutor(session, call, command).RunAsync();
        }
        catch (ScriptException exception)
        {
            reply.WriteError(exception.Message);
            return;
        }

        await ValueReplies.CopyReplyAsync(session, result, reply);
    }

    private static void CheckKeys(CommandArguments arguments, RespOptions options)
    {
        if (!arguments.TryGetInt64(KeyCountIndex, out long count)) throw new ScriptException(RespErrors.NotInteger);
        if (count < 0) throw new ScriptException("ERR Number of keys can't be negative");
        if (count > arguments.Count - ScriptCall.FirstKeyIndex)
        {
            throw new ScriptException("ERR Number of keys can't be greater than number of args");
        }

        int maxKeys = options.MaxTransactionKeys;
        if (count > maxKeys) throw new ScriptException(KeyspaceErrors.TooManyKeys(maxKeys));
        for (int i = ScriptCall.FirstKeyIndex; i < ScriptCall.FirstKeyIndex + count; i++)
        {
            if (arguments[i].Length > CacheKey.MaxLength) throw new ScriptException(KeyspaceErrors.KeyTooLong);
        }
    }

    private static Script Compile(RespSession session, ReadOnlySpan<byte> source)
    {
        if (source.Length > Script.MaxBytes)
        {
            throw new ScriptException($"ERR a script can have at most {Script.MaxBytes} bytes");
        }

        Script script = GetExchange(session).Cache.FindOrCreate(source);
        string? error = session.Server.Features.GetRequired<ScriptEngine>().FindSyntaxError(script);
        return error is null ? script : throw new ScriptException(error);
    }

    private static async ValueTask LoadAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        try
        {
            Script script = Compile(session, command[2].Span);
            await GetExchange(session).AddAsync(script);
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
            reply.WriteInteger(await GetExchange(session).FindAsync(command.Arguments.Quote(i)) is null ? 0 : 1);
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

    private static void Kill(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        ScriptExecutor[] running =
            [.. session.Server.Sessions.Select(each => each.Features.Get<ScriptExecutor>()).OfType<ScriptExecutor>()];
        int killed = running.Count(static script => script.TryKill());
        if (killed > 0) reply.WriteOk();
        else if (running.Length == 0) reply.WriteError("NOTBUSY No scripts in execution right now.");
        else reply.WriteError("UNKILLABLE The script has already written. It ends at its time limit.");
    }

    private static ScriptExchange GetExchange(RespSession session) =>
        session.Server.Features.GetRequired<ScriptExchange>();
}
