using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Execution;

/// <summary>Learns which keys a connection reads, for client tracking. A feature of the session.</summary>
internal interface IKeyReadObserver
{
    /// <summary>
    /// Records the keys of a read-only command, which is executed only after the returned task has completed. The
    /// arguments are valid only until this method returns.
    /// </summary>
    ValueTask OnReadingAsync(RespSession session, Command command, CommandArguments arguments);

    /// <summary>Records that a command has been executed or queued, and that the next one follows.</summary>
    void OnCommandCompleted(Command command);

    /// <summary>Returns a handler that must run a write instead of the executor, or null.</summary>
    AsyncSessionHandler? FindWriteHandler(DataCommand command, CommandArguments arguments) => null;
}
