using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;

namespace Pinyon.Resp.Execution;

/// <summary>
/// Reports the completed commands of a session to the server's <see cref="ICommandObserver"/> and to the session's
/// <see cref="StampedeGuard"/>.
/// </summary>
internal readonly struct CommandRecorder(RespSession session)
{
    private readonly ICommandObserver? _observer = session.Server.Features.Get<ICommandObserver>();

    /// <summary>Returns the start time of a command, without reading the clock if nobody observes commands.</summary>
    public long GetTimestamp() => _observer is null ? 0 : session.Server.Time.GetTimestamp();

    public void Record(Command command, CommandArguments arguments, long startedAt, bool isError)
    {
        _observer?.OnExecuted(session, command, arguments, GetTimestamp() - startedAt, isError);
        if (!isError && command.Has(CommandFlags.Write) && command is DataCommand write)
        {
            session.Features.Get<StampedeGuard>()?.OnWritten(session.GroupName, write, arguments);
        }
    }

    public void RecordRejection(Command? command, string error) => _observer?.OnRejected(command, error);
}
