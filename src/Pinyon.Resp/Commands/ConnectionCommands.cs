using System.Text;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using static Pinyon.Resp.Connections.CommandFlags;

namespace Pinyon.Resp.Commands;

/// <summary>The commands that set up, test and end a connection.</summary>
internal static class ConnectionCommands
{
    /// <summary>The maximum length of a connection's name, in bytes.</summary>
    public const int MaxNameLength = 1 << 10;

    private const int MaxTokenLength = 1 << 10;
    private const CommandFlags Handshake = NoScript | CommandFlags.Loading | Stale | Fast | NoAuth;
    private const CommandFlags Ending = Handshake | AllowedWhileSubscribed | NotQueued;

    public static Command[] Rows { get; } =
    [
        new SessionCommand("auth", -2, Handshake, "Authenticates the connection with a token.", Auth),
        new SessionCommand("echo", 2, CommandFlags.Loading | Stale | Fast, "Returns its argument.", Echo),
        new SessionCommand("hello", -1, Handshake, "Selects the protocol version, and can authenticate.", Hello),
        new SessionCommand("ping", -1, Fast | AllowedWhileSubscribed, "Returns PONG, or its argument.", Ping),
        new SessionCommand("quit", -1, Ending, "Closes the connection.", Quit),
        new SessionCommand("reset", 1, Ending, "Returns the connection to its initial state.", Reset),
    ];

    /// <summary>Sets the connection's name, or removes it if it is empty. An invalid name gets an error.</summary>
    public static bool TrySetName(RespSession session, ReadOnlySpan<byte> name, RespWriter reply)
    {
        if (name.ContainsAnyExceptInRange((byte)'!', (byte)'~'))
        {
            reply.WriteError("ERR Client names cannot contain spaces, newlines or special characters.");
            return false;
        }

        if (name.Length > MaxNameLength)
        {
            reply.WriteError($"ERR Client names cannot be longer than {MaxNameLength} characters.");
            return false;
        }

        session.Name = name.IsEmpty ? null : Encoding.ASCII.GetString(name);
        return true;
    }

    private static void Auth(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        bool hasUser = arguments.Count == 3;
        if (arguments.Count > 3)
        {
            reply.WriteError(RespErrors.Syntax);
        }
        else if (!hasUser && session.Server.Options.Authenticator is null)
        {
            reply.WriteError("ERR AUTH <password> called without any password configured for the default user. "
                + "Are you sure your configuration is correct?");
        }
        else if (TryAuthenticate(session, hasUser ? arguments[1] : default, arguments[arguments.Count - 1], reply))
        {
            reply.WriteOk();
        }
    }

    private static bool TryAuthenticate(
        RespSession session, ReadOnlySpan<byte> user, ReadOnlySpan<byte> token, RespWriter reply)
    {
        // The user name only labels the connection in CLIENT LIST, whose format an unusual name would break.
        bool isLabel = user.Length is > 0 and <= MaxNameLength && !user.ContainsAnyExceptInRange((byte)'!', (byte)'~');
        string? label = isLabel ? Encoding.ASCII.GetString(user) : null;
        if (token.Length <= MaxTokenLength && session.TryAuthenticate(label, Encoding.UTF8.GetString(token)))
        {
            if (session.TryTakeConnectionPermit()) return true;
            reply.WriteError("ERR max number of clients reached for this token");
            return false;
        }

        reply.WriteError("WRONGPASS invalid username-password pair or user is disabled.");
        return false;
    }

    private static void Hello(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        long version = (long)session.Protocol;
        if (arguments.Count > 1 && !arguments.TryGetInt64(1, out version))
        {
            reply.WriteError("ERR Protocol version is not an integer or out of range");
            return;
        }

        if (version is not (2 or 3))
        {
            reply.WriteError("NOPROTO unsupported protocol version");
            return;
        }

        if (!TryApplyHelloOptions(session, arguments, reply)) return;
        if (session.Grant is null)
        {
            reply.WriteError("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO "
                + "AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol "
                + "version at the same time");
            return;
        }

        session.Protocol = reply.Protocol = (RespProtocol)version;
        WriteServerProperties(session, reply);
    }

    private static bool TryApplyHelloOptions(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        int index = 2;
        while (index < arguments.Count)
        {
            int valueCount = arguments.Count - index - 1;
            if (valueCount >= 2 && arguments.Is(index, "AUTH"u8))
            {
                if (!TryAuthenticate(session, arguments[index + 1], arguments[index + 2], reply)) return false;
                index += 3;
            }
            else if (valueCount >= 1 && arguments.Is(index, "SETNAME"u8))
            {
                if (!TrySetName(session, arguments[index + 1], reply)) return false;
                index += 2;
            }
            else
            {
                reply.WriteError($"ERR Syntax error in HELLO option '{arguments.Quote(index)}'");
                return false;
            }
        }

        return true;
    }

    private static void WriteServerProperties(RespSession session, RespWriter reply)
    {
        reply.WriteMapHeader(7);
        reply.WritePair("server", "redis");
        reply.WritePair("version", RespServer.RedisVersion);
        reply.WritePair("proto", (long)session.Protocol);
        reply.WritePair("id", session.Id);
        reply.WritePair("mode", session.IsClusterMode ? "cluster" : "standalone");
        reply.WritePair("role", "master");
        reply.WriteBulkString("modules"u8);
        reply.WriteArrayHeader(0);
    }

    private static void Ping(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        if (arguments.Count > 2)
        {
            reply.WriteError(RespErrors.WrongArity("ping"));
        }
        else if (session.IsSubscribed && session.Protocol is RespProtocol.Resp2)
        {
            reply.WriteArrayHeader(2);
            reply.WriteBulkString("pong"u8);
            reply.WriteBulkString(arguments.Count == 2 ? arguments[1] : default);
        }
        else if (arguments.Count == 2)
        {
            reply.WriteBulkString(arguments[1]);
        }
        else
        {
            reply.WriteRaw("+PONG\r\n"u8);
        }
    }

    private static void Echo(RespSession session, CommandArguments arguments, RespWriter reply) =>
        reply.WriteBulkString(arguments[1]);

    private static void Quit(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        reply.WriteOk();
        session.CloseAfterReply();
    }

    private static void Reset(RespSession session, CommandArguments arguments, RespWriter reply)
    {
        // Messages that were queued before the subscriptions ended must not follow the reply.
        session.Reset();
        session.WritePushes(reply);
        reply.WriteSimpleString("RESET"u8);
    }
}
