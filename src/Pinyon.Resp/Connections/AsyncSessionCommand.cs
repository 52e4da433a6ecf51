using Pinyon.Resp.Codec;

namespace Pinyon.Resp.Connections;

/// <summary>A command without keys that may have to wait, such as one that asks every member.</summary>
internal class AsyncSessionCommand(
    string name, int arity, CommandFlags flags, string summary, AsyncSessionHandler handler)
    : Command(name, arity, flags, summary)
{
    public AsyncSessionHandler Handler => handler;

    /// <summary>
    /// Tries to complete a call without waiting, before the call is copied for <see cref="Handler"/>. If the function
    /// returns false, it has changed and written nothing.
    /// </summary>
    public Func<RespSession, CommandArguments, RespWriter, bool>? TryComplete { get; init; }
}

/// <summary>
/// Runs a command without keys that may have to wait, and writes its reply. Later commands of the session start after
/// it has completed.
/// </summary>
internal delegate ValueTask AsyncSessionHandler(RespSession session, StoredCommand command, RespWriter reply);
