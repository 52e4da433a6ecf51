using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Execution;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Transactions;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that queue other commands and run them together.</summary>
internal static class TransactionCommands
{
    private const CommandFlags Common = NoScript | CommandFlags.Loading | Stale;

    public static Command[] Rows { get; } =
    [
        new SessionCommand("multi", 1, Common | Fast | NotQueued, "Starts queuing commands for EXEC.", Multi),
        new ForwardableCommand("exec", 1, Common | NotQueued, "Runs the queued commands.", ExecAsync)
        {
            Forward = ForwardedExec.Create,
        },
        new SessionCommand("discard", 1, Common | Fast | NotQueued, "Drops the queued commands.", Discard),
        new AsyncSessionCommand("watch", -2, Common | Fast | NotQueued, "Makes EXEC fail if a key changes.", WatchAsync)
        {
            Keys = KeyPositions.All, Permissions = RespPermissions.Read,
        },
        new SessionCommand("unwatch", 1, Common | Fast, "Stops watching all keys.", Unwatch),
    ];

    private static MultiState GetOrAddState(RespSession session) =>
        session.Features.Get<MultiState>() ?? session.Features.Set(new MultiState(session));

    private static void Multi(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        MultiState state = GetOrAddState(session);
        if (state.IsOpen) reply.WriteError("ERR MULTI calls can not be nested");
        else reply.WriteOk();
        state.IsOpen = true;
    }

    private static async ValueTask ExecAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        if (session.Features.Get<MultiState>() is not { IsOpen: true } state)
        {
            reply.WriteError("ERR EXEC without MULTI");
            return;
        }

        state.IsOpen = false;
        state.IsExecuting = true;
        try
        {
            if (state.IsDirty) reply.WriteError("EXECABORT Transaction discarded because of previous errors.");
            else if (state.HasFailedWatch) reply.WriteNullArray();
            else await new MultiExecutor(session, state, reply).RunAsync();
        }
        finally
        {
            session.Features.Remove<MultiState>();
        }
    }

    private static void Discard(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (session.Features.Get<MultiState>() is { IsOpen: true }) Unwatch(session, arguments, reply);
        else reply.WriteError("ERR DISCARD without MULTI");
    }

    private static void Unwatch(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        session.Features.Remove<MultiState>();
        reply.WriteOk();
    }

    private static async ValueTask WatchAsync(RespSession session, StoredCommand command, RespWriter reply)
    {
        MultiState state = GetOrAddState(session);
        if (state.IsOpen)
        {
            reply.WriteError("ERR WATCH inside MULTI is not allowed");
            return;
        }

        bool isWatching = false;
        try
        {
            string? error = await AddWatchesAsync(session, command, state);
            isWatching = error is null;
            if (error is null) reply.WriteOk();
            else reply.WriteError(error);
        }
        finally
        {
            state.HasFailedWatch |= !isWatching;
        }
    }

    // Returns an error text if a limit is exceeded. A key that is already watched keeps its earlier stamp.
    private static async Task<string?> AddWatchesAsync(RespSession session, StoredCommand command, MultiState state)
    {
        await session.Memory.ReserveKeysAsync(command.Count);
        CacheGroup group = session.Server.Node.GetGroup(session.GroupName);
        HashSet<CacheKey> added = [];
        for (int i = 1; i < command.Count && added.Count <= MultiState.MaxWatchedKeys; i++)
        {
            if (command[i].Length > CacheKey.MaxLength) return KeyspaceErrors.KeyTooLong;
            var key = new CacheKey(command[i].ToArray());
            if (!state.Watches.ContainsKey(new WatchedKey(group, key))) added.Add(key);
        }

        if (added.Count == 0) return null;
        if (state.TryReserveWatches(added) is { } error) return error;

        CacheKey[] keys = [.. added];
        ulong[] stamps = await StampReader.ReadAsync(session, group, keys);
        for (int i = 0; i < keys.Length; i++) state.Watches.Add(new WatchedKey(group, keys[i]), stamps[i]);
        return null;
    }
}
