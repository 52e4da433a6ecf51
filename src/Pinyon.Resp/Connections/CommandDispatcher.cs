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

    /// <summary>The number of commands at the start of the input whose entries have been prefetched.</summary>
    private int _prefetchedCommands;

    public CommandParser Parser { get; } = new();

    /// <summary>Whether <see cref="CompleteAsync"/> has work to do.</summary>
    public bool HasPending => executor.HasPending;

    /// <summary>Dispatches the first command of the input, and consumes it if the executor has taken it.</summary>
    public DispatchResult DispatchNext(ByteBuffer input)
    {
        RespOptions options = session.Server.Options;
        Parser.Limits = session.Grant is null
            ? CommandLimits.Unauthenticated
            : new CommandLimits(options.MaxArguments, options.MaxCommandBytes);
        ParseStatus status = Parser.Parse(input.Span, out CommandArguments arguments, out int consumed);
        if (status is ParseStatus.Incomplete) return DispatchResult.NeedsInput;
        if (status is ParseStatus.Invalid) return RefuseConnection(Parser.Error!);

        bool isPipelined = consumed < input.Length;
        if (isPipelined && _prefetchedCommands == 0) _prefetchedCommands = executor.Prefetch(input.Span);

        DispatchResult result = arguments.Count == 0 ? DispatchResult.Dispatched : Dispatch(arguments);
        if (result is not DispatchResult.Dispatched) return result;

        input.Consume(consumed);
        if (_prefetchedCommands > 0) _prefetchedCommands--;
        return result;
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

    private DispatchResult Dispatch(in CommandArguments arguments)
    {
        // A command whose reply is dropped runs alone, so that its reply can be told from the others.
        bool isMuted = session.ReplyMode is not ReplyMode.On;
        if (isMuted && executor.HasPending) return DispatchResult.Blocked;

        Command? command = session.Server.Commands.Resolve(arguments, out string? error);
        if (command is null && IsHttp(arguments))
        {
            if (!executor.HasPending) ConnectionLog.HttpRequest(session.Server.Logger, session.RemoteEndPoint);
            return RefuseConnection("ERR This port speaks the Redis protocol. Send HTTP requests to the --http port");
        }

        if (command is not null) error = session.FindAccessError(command, arguments) ?? FindStateError(command);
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

/// <summary>The outcome of <see cref="CommandDispatcher.DispatchNext"/>.</summary>
internal enum DispatchResult
{
    /// <summary>The command has run, is pending, or has been answered with an error.</summary>
    Dispatched,

    /// <summary>The input has no complete command.</summary>
    NeedsInput,

    /// <summary>The command remains in the input, because it has to wait or the connection is closing.</summary>
    Blocked,
}
