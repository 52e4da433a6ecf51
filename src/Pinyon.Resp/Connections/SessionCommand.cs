using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Connections;

/// <summary>A command without keys that completes synchronously, such as PING.</summary>
internal sealed class SessionCommand(string name, int arity, CommandFlags flags, string summary, SessionHandler handler)
    : Command(name, arity, flags, summary)
{
    public SessionHandler Handler => handler;
}

/// <summary>Runs a command without keys and writes its reply. It must not block.</summary>
internal delegate void SessionHandler(RespSession session, CommandArguments arguments, RespWriter reply);
