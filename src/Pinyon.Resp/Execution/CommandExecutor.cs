using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Execution;

/// <summary>Runs a session's commands one at a time.</summary>
internal sealed class CommandExecutor(RespSession session) : ICommandExecutor
{
    private (AsyncSessionCommand Row, StoredCommand Command)? _pending;

    public bool HasPending => _pending is not null;

    public bool TryExecute(Command command, CommandArguments arguments, RespWriter output)
    {
        if (HasPending) return false;
        if (command is AsyncSessionCommand row) _pending = (row, arguments.Store());
        else ((SessionCommand)command).Handler(session, arguments, output);
        return true;
    }

    public void Reject(Command? command, string error, RespWriter output) => output.WriteError(error);

    public ValueTask CompleteAsync(RespWriter output)
    {
        (AsyncSessionCommand row, StoredCommand command) = _pending!.Value;
        _pending = null;
        return row.Handler(session, command, output);
    }

    public void Dispose() => _pending = null;
}
