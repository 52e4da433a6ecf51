using System.Runtime.CompilerServices;
using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Connections;

/// <summary>
/// Takes a connection's commands from its input, checks them against the command table and the session's state, and
/// passes them to the executor.
/// </summary>
internal sealed class CommandDispatcher(RespSession session, ICommandExecutor executor, RespWriter output) : IDisposable
{
    private const int NotMuted = -1;

    /// <summary>The position in the output from which the running command's reply is dropped (CLIENT REPLY).</summary>
    private int _mutedFrom = NotMuted;

    /// <summary>The permissions for the selected database that the current window has verified.</summary>
    private RespPermissions _verified;

    public CommandParser Parser { get; } = new();

    /// <summary>Whether <see cref="CompleteAsync"/> has work to do.</summary>
    public bool HasPending => executor.HasPending;

    /// <summary>Dispatches one window of the input, and consumes the commands that the executor takes.</summary>
    [SkipLocalsInit]
    public DispatchResult DispatchWindow(RespConnection connection)
    {
        // 1. Parse the commands.
        RespOptions options = session.Server.Options;
        Parser.Limits = session.Grant is null
            ? CommandLimits.Unauthenticated
            : new CommandLimits(options.MaxArguments, options.MaxCommandBytes);
        var window = new CommandWindow(connection.Input.Span, stackalloc ArgumentRange[CommandWindow.MaxArguments]);
        ParseStatus status = window.Parse(Parser, session.Server.Commands);

        // 2. Run them until one has to wait, or the connection has done its share of work.
        DispatchResult result = DispatchResult.Dispatched;
        int next = 0;
        _verified = RespPermissions.None;
        if (window.Count > 1) executor.BeginWindow(window.KeyHashes);
        while (next < window.Count && (next == 0 || connection.TryContinueTurn()))
        {
            result = Dispatch(window.GetRow(next), window.GetArguments(next));
            if (result is not DispatchResult.Dispatched) break;
            connection.Input.Consume(window.GetLength(next++));
        }

        if (window.Count > 1) executor.EndWindow();

        // 3. The input that follows the window matters only if all commands have run.
        if (next < window.Count) Parser.Reset();
        if (next < window.Count || status is ParseStatus.Complete) return result;
        return status is ParseStatus.Incomplete ? DispatchResult.NeedsInput : RefuseConnection(Parser.Error!);
    }

    /// <summary>Waits until the pending commands have written their replies.</summary>
    public ValueTask CompleteAsync() => executor.CompleteAsync(output);

    /// <summary>Drops what a command has written so far, if its reply is turned off.</summary>
    /// <returns>Whether the running command's reply is turned off.</returns>
    public bool DropMutedReply()
    {
        if (_mutedFrom == NotMuted) return false;

        // CLIENT REPLY ON and RESET turn replies on again, which includes their own.
        if (session.ReplyMode is not ReplyMode.On) output.Truncate(_mutedFrom);
        return true;
    }

    /// <summary>Applies the session's <see cref="ReplyMode"/> to a command that has completed.</summary>
    public void EndCommand()
    {
        DropMutedReply();
        _mutedFrom = NotMuted;
        bool isSkipUsed = session.ReplyMode is ReplyMode.Skip && session.LastCommand?.Name is not "client|reply";
        if (isSkipUsed) session.ReplyMode = ReplyMode.On;
    }

    public void Dispose()
    {
        executor.Dispose();
        Parser.Trim();
    }

    /// <summary>
    /// Returns true for a line of an HTTP request. A web page can make a browser send one to a local port, with
    /// commands in its body.
    /// </summary>
    private static bool IsHttp(CommandArguments arguments) =>
        arguments.Is(0, "POST"u8)
        || arguments.Is(0, "Host:"u8)
        || (arguments.Count == 3 && arguments[2].StartsWith("HTTP/1."u8));

    private DispatchResult Dispatch(Command? command, in CommandArguments arguments)
    {
        if (arguments.Count == 0) return DispatchResult.Dispatched;

        // A command whose reply is dropped runs alone, so that its reply can be told from the others.
        bool isMuted = session.ReplyMode is not ReplyMode.On;
        if (isMuted && executor.HasPending) return DispatchResult.Blocked;

        if (command is null && IsHttp(arguments))
        {
            if (!executor.HasPending) ConnectionLog.HttpRequest(session.Server.Logger, session.RemoteEndPoint);
            return RefuseConnection("ERR This port speaks the Redis protocol. Send HTTP requests to the --http port");
        }

        string? error;
        if (command is null) session.Server.Commands.Resolve(arguments, out error);
        else error = FindError(command, arguments);
        if (error is not null && executor.HasPending) return DispatchResult.Blocked;

        if (isMuted && !RepliesWithPushes(command)) _mutedFrom = output.Length;
        session.LastCommand = command;
        if (error is not null) executor.Reject(command ?? session.Server.Commands.Find(arguments[0]), error, output);
        else if (!TryExecute(command!, arguments)) return DispatchResult.Blocked;

        if (isMuted && !executor.HasPending) EndCommand();
        return DispatchResult.Dispatched;

        // The confirmations of SUBSCRIBE and its relatives are push messages, which CLIENT REPLY does not affect.
        static bool RepliesWithPushes(Command? row) =>
            row is not null && row.Has(CommandFlags.PubSub) && row.Has(CommandFlags.AllowedWhileSubscribed);
    }

    // Once a command on keys has passed, the window's other such commands can lack only further permissions.
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private string? FindError(Command command, in CommandArguments arguments)
    {
        bool usesKeys = command.Keys.First == 1 && !command.IsNodeWide && !command.Has(CommandFlags.Loading);
        RespPermissions required = usesKeys ? command.GetPermissions(arguments) : RespPermissions.None;
        if (required is not RespPermissions.None && (_verified & required) == required) return null;

        string? error = session.FindAccessError(command, arguments) ?? FindStateError(command);
        if (error is null) _verified |= required;
        return error;
    }

    /// <summary>Returns the error reply if the state of the node or of the session forbids a command.</summary>
    private string? FindStateError(Command command)
    {
        bool isLoading = session.Server.Node.Api.Health.JoinObstacle is not null;
        return isLoading && !command.Has(CommandFlags.Loading) ? RespErrors.NotJoined : FindSubscriberError(command);
    }

    private string? FindSubscriberError(Command command)
    {
        bool isRestricted = session.IsSubscribed && session.Protocol is RespProtocol.Resp2;
        if (!isRestricted || command.Has(CommandFlags.AllowedWhileSubscribed)) return null;
        return $"ERR Can't execute '{command.Name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are "
            + "allowed in this context";
    }

    private bool TryExecute(Command command, in CommandArguments arguments)
    {
        int replyStart = output.Length;
        try
        {
            if (!executor.TryExecute(command, arguments, output)) return false;
        }
        catch (BufferLimitException exception) when (!executor.HasPending)
        {
            output.Truncate(replyStart);
            output.WriteError(exception.Message);
        }
        catch (Exception exception) when (!executor.HasPending)
        {
            ConnectionLog.CommandFailed(session.Server.Logger, exception, session.RemoteEndPoint);
            output.Truncate(replyStart);
            output.WriteError("ERR internal error; the node's log has the details");
        }

        session.CommandCount++;
        return true;
    }

    /// <summary>Answers input that cannot be resynchronized with an error, and then closes the connection.</summary>
    private DispatchResult RefuseConnection(string error)
    {
        if (executor.HasPending) return DispatchResult.Blocked;
        output.WriteError(error);
        session.CloseAfterReply();
        return DispatchResult.Blocked;
    }
}

/// <summary>The outcome of <see cref="CommandDispatcher.DispatchWindow"/>.</summary>
internal enum DispatchResult
{
    /// <summary>The consumed commands have run, are pending, or have been answered with an error.</summary>
    Dispatched,

    /// <summary>The input has no further complete command.</summary>
    NeedsInput,

    /// <summary>A command remains in the input, because it has to wait or the connection is closing.</summary>
    Blocked,
}
