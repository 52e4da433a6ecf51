using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Connections;

/// <summary>Runs a command without keys and writes its reply. It must not block.</summary>
internal delegate void SessionHandler(RespSession session, CommandArguments arguments, RespWriter reply);
