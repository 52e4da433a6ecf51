using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Connections;

/// <summary>
/// Runs a command without keys that may have to wait, and writes its reply. Later commands of the session start after
/// it has completed.
/// </summary>
internal delegate ValueTask AsyncSessionHandler(RespSession session, StoredCommand command, RespWriter reply);
