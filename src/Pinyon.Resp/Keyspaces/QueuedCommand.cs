using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Keyspaces;

/// <summary>A command that waits for <c>EXEC</c>.</summary>
/// <param name="Row">The command's row in the command table.</param>
/// <param name="Call">The arguments that the client sent.</param>
internal readonly record struct QueuedCommand(Command Row, StoredCommand Call);
