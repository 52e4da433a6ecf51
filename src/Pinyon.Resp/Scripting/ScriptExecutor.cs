using Pinyon.Requests;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Scripting.Lua;
using Pinyon.Resp.Tracking;
using Pinyon.Resp.Transactions;
using Pinyon.Transactions;

namespace Pinyon.Resp.Scripting;

/// <summary>Runs one script for a client: at the owner of its keys if possible, and else on this node.</summary>
/// <remarks>An attempt that gives up has changed nothing, so the next one starts the script again.</remarks>
internal sealed class ScriptExecutor(RespSession session, ScriptCall call, StoredCommand command)
{
    /// <summary>A row with the keys of EVAL, for client tracking.</summary>
    private static readonly DataCommand DeclaredKeys = new("eval", -3, CommandFlags.ReadOnly, "", (_, _, _) => { })
    {
        Keys = KeyPositions.Counted(ScriptCall.FirstKeyIndex - 1),
    };

    /// <summary>Copies a script's encoded reply to a client's output.</summary>
    public static void WriteResult(ReadOnlySpan<byte> result, RespWriter output)
    {
        output.WriteRaw(result);
        if (result[0] == '-') output.CountError();
    }

    /// <summary>Runs the script, and writes its reply.</summary>
    /// <param name="output">The client's output, or a buffer if the script is a part of <c>EXEC</c>.</param>
    /// <param name="attempt">The outcome of the first attempt at the keys' owner, if a pipeline has made it.</param>
    /// <exception cref="CacheException">The script's transaction failed.</exception>
    public async ValueTask WriteReplyAsync(RespWriter output, ItemOutcome? attempt = null)
    {
        bool isInExec = SessionTransaction.IsOpen(session);
        ReadOnlyMemory<byte> result;
        try
        {
            result = await RunAsync(attempt, isInExec);
        }
        catch (Exception exception) when (exception is ScriptException or GroupCallException or BufferLimitException)
        {
            // Committing the EXEC would commit the writes of a script that was stopped halfway.
            if (isInExec) throw new TransactionAbortedException(new(CacheFailure.InvalidReply, exception.Message));
            output.WriteError(exception.Message);
            return;
        }

        // While a slow client reads the result, either the command's reservation or the output's budget must count it.
        session.Memory.ShrinkToReply(result.Length);
        bool isStreamed = result.Length <= session.Memory.ValueBytes && !isInExec;
        if (isStreamed) await ValueReplies.CopyReplyAsync(session, result, output);
        else if (output.Buffer.TryEnsureFree(result.Length, result.Length)) WriteResult(result.Span, output);
        else output.WriteError("ERR The script has run, but the node has no memory for its reply");
    }

    /// <summary>Returns the script's encoded reply.</summary>
    /// <exception cref="ScriptException">The script is invalid, or has exceeded a limit.</exception>
    private async ValueTask<ReadOnlyMemory<byte>> RunAsync(ItemOutcome? attempt, bool isInExec)
    {
        await session.Memory.ReserveKeysAsync(call.Keys.Length);
        if (session.Features.Get<TrackingClient>() is { } tracker && call.Keys.Length > 0)
        {
            await tracker.OnReadingAsync(DeclaredKeys, command.Arguments);
        }

        // 1. Run a short script at the owner of its keys, in one call.
        if (!isInExec && await RunAtOwnerAsync(attempt) is { } ownerReply) return ownerReply;

        // 2. In a database with a single owner, run any other script there too, while it blocks the database.
        bool mayBlock = !isInExec && !call.IsTracked && GroupCall.IsAvailable(session);
        if (mayBlock && await GroupCall.SendAsync(session, command.Encoded, call.Kind) is { } result)
        {
            return !result.IsEmpty && ReplyFrames.GetLength(result.Span) == result.Length
                ? result
                : throw new CacheException(CacheFailure.InvalidReply, "The database's owner sent a malformed reply.");
        }

        // 3. Otherwise run the script on this node, and each of its commands at the owner of that command's keys.
        ReadOnlyMemory<byte> reply = default;
        await SessionTransaction.RunAsync(session, call.Kind, async transaction =>
        {
            using var driver = new ScriptDriver(session, transaction, call);
            reply = await driver.RunAsync(command);
            return true;
        });
        return reply;
    }

    // Returns null if the script needs a transaction.
    private ValueTask<ReadOnlyMemory<byte>?> RunAtOwnerAsync(ItemOutcome? attempt)
    {
        if (attempt is { NeedsMemory: false } answered) return new(ScriptProcedure.Decode(call, answered));
        CacheGroup group = session.Server.Node.GetGroup(session.GroupName);
        return session.Server.Features.GetRequired<ScriptProcedure>().RunAsync(group, call, command);
    }
}
