using System.Text;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Commands;

/// <summary>The subcommands of CLIENT that configure this connection, or list and close others on this node.</summary>
internal static class ClientCommands
{
    private const CommandFlags Own = CommandFlags.NoScript | CommandFlags.Loading | CommandFlags.Stale;
    private const CommandFlags Others = Own | CommandFlags.Admin;

    /// <summary>CLIENT REPLY can have no reply, which would leave the reply of EXEC incomplete.</summary>
    private const CommandFlags Muting = Own | CommandFlags.NoMulti;

    public static Command[] Rows { get; } =
    [
        new SessionCommand("client|getname", 2, Own, "Returns the name of the connection.", GetName),
        new SessionCommand("client|id", 2, Own, "Returns the ID of the connection on this node.", GetId),
        new SessionCommand("client|info", 2, Own, "Describes the connection.", DescribeOwn),
        new SessionCommand("client|kill", -3, Others, "Closes connections to this node.", Kill),
        new SessionCommand("client|list", -2, Others, "Describes the connections to this node.", DescribeAll),
        new SessionCommand("client|no-evict", 3, Own, "Does nothing: limits apply to every connection.", SetNoEvict),
        new SessionCommand("client|reply", 3, Muting, "Turns replies on or off, or skips the next one.", SetReplyMode),
        new SessionCommand("client|setinfo", 4, Own, "Sets the name or version of the client library.", SetInfo),
        new SessionCommand("client|setname", 3, Own, "Names the connection.", SetName),
    ];

    private static void GetId(RespSession session, CommandArguments arguments, RespWriter reply) =>
        reply.WriteInteger(session.Id);

    private static void GetName(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (session.Name is { } name) reply.WriteBulkString(name);
        else reply.WriteNull();
    }

    private static void SetName(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (ConnectionCommands.TrySetName(session, arguments[2], reply)) reply.WriteOk();
    }

    private static void SetInfo(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        const int MaxLength = ConnectionCommands.MaxNameLength;
        string attribute = arguments.Quote(2);
        bool isName = arguments.Is(2, "LIB-NAME"u8);
        if (!isName && !arguments.Is(2, "LIB-VER"u8))
        {
            reply.WriteError($"ERR Unrecognized option '{attribute}'");
        }
        else if (arguments[3].ContainsAnyExceptInRange((byte)'!', (byte)'~'))
        {
            reply.WriteError($"ERR {attribute} cannot contain spaces, newlines or special characters.");
        }
        else if (arguments[3].Length > MaxLength)
        {
            reply.WriteError($"ERR {attribute} cannot be longer than {MaxLength} characters.");
        }
        else
        {
            if (isName) session.LibraryName = arguments.GetString(3);
            else session.LibraryVersion = arguments.GetString(3);
            reply.WriteOk();
        }
    }

    private static void SetNoEvict(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (arguments.Is(2, "ON"u8) || arguments.Is(2, "OFF"u8)) reply.WriteOk();
        else reply.WriteError(RespErrors.Syntax);
    }

    // OFF and SKIP have no reply of their own.
    private static void SetReplyMode(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (arguments.Is(2, "ON"u8))
        {
            session.ReplyMode = ReplyMode.On;
            reply.WriteOk();
        }
        else if (arguments.Is(2, "OFF"u8))
        {
            session.ReplyMode = ReplyMode.Off;
        }
        else if (!arguments.Is(2, "SKIP"u8))
        {
            reply.WriteError(RespErrors.Syntax);
        }
        else if (session.ReplyMode is not ReplyMode.Off)
        {
            session.ReplyMode = ReplyMode.Skip;
        }
    }

    private static void DescribeOwn(RespSession session, CommandArguments arguments, RespWriter reply) =>
        reply.WriteVerbatimString(ClientDescription.Format(session));

    private static void DescribeAll(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        var filter = new ClientFilter();
        if (filter.ParseList(arguments) is { } error)
        {
            reply.WriteError(error);
            return;
        }

        // Collect the lines in a writer, because clients choose their length and the writer is charged to the budget.
        using var lines = new RespWriter(reply.Protocol, session.Server.Buffers);
        foreach (RespSession client in session.Server.Sessions.Where(filter.Matches))
        {
            lines.WriteRaw(Encoding.UTF8.GetBytes(ClientDescription.Format(client)));
        }

        reply.WriteVerbatimString(Encoding.UTF8.GetString(lines.WrittenSpan));
    }

    private static void Kill(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        var filter = new ClientFilter();
        if (filter.ParseKill(session, arguments) is { } error)
        {
            reply.WriteError(error);
            return;
        }

        RespSession[] victims = [.. session.Server.Sessions.Where(filter.Matches)];
        foreach (RespSession victim in victims)
        {
            if (victim == session) victim.CloseAfterReply();
            else victim.Close();
        }

        bool hasOnlyAddress = arguments.Count == 3;
        if (!hasOnlyAddress) reply.WriteInteger(victims.Length);
        else if (victims.Length > 0) reply.WriteOk();
        else reply.WriteError("ERR No such client");
    }
}
