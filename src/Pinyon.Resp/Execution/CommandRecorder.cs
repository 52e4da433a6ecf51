using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Monitoring;

namespace Pinyon.Resp.Execution;

/// <summary>
/// Reports the completed commands of a session to the server's <see cref="CommandMonitor"/> and to the session's
/// <see cref="StampedeGuard"/>.
/// </summary>
internal readonly struct CommandRecorder(RespSession session)
{
    private readonly CommandMonitor _monitor = session.Server.Features.GetRequired<CommandMonitor>();

    /// <summary>Returns the timestamp of a command that starts now.</summary>
    public long GetTimestamp() => session.Server.Time.GetTimestamp();

    public void Record(Command command, in CommandArguments arguments, long startedAt, bool isError)
    {
        long now = GetTimestamp();
        session.NextCommandStartsAt = now;
        _monitor.Record(session, command, arguments, now - startedAt, isError);
        if (!command.Has(CommandFlags.Write)) return;

        session.Writes.Add(session.GroupName, startedAt);
        if (!isError && command is DataCommand write)
        {
            session.Features.Get<StampedeGuard>()?.OnWritten(session.GroupName, write, arguments);
        }
    }

    public void RecordRejection(Command command) => _monitor.RecordRejection(command);
}
