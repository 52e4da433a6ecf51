using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Keyspaces;

/// <summary>
/// Executes a <see cref="DataCommand"/> and writes exactly one reply. The handler runs while the command's keys are
/// locked, possibly on another node than the client's, so it must not block or use any other state.
/// </summary>
internal delegate void DataHandler(CommandArguments arguments, Keyspace keyspace, RespWriter reply);
