using System.Runtime.CompilerServices;
using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;
using Pinyon.Resp.Keyspaces;
using Pinyon.Resp.Monitoring;

namespace Pinyon.Resp.Execution;

/// <summary>
/// Reports the completed commands of a session to the server's <see cref="CommandMonitor"/> and to the session's
/// <see cref="StampedeGuard"/>.
/// </summary>
internal sealed class CommandRecorder(RespSession session)
{
    /// <summary>The threshold of the slow log below which every command is timed, in microseconds.</summary>
    private const long MinUntimedThreshold = 1000;

    private readonly CommandMonitor _monitor = session.Server.Features.GetRequired<CommandMonitor>();
    private InlineArray16<Command> _untimed;
    private int _untimedCount;

    /// <summary>Whether <see cref="RecordUntimed"/> may be used.</summary>
    public bool AllowsUntimed { get; private set; }

    public void BeginWindow() => AllowsUntimed = !_monitor.SlowLog.IsSlow(MinUntimedThreshold - 1);

    public void EndWindow()
    {
        AllowsUntimed = false;
        Flush();
    }

    /// <summary>Records the untimed commands with their mean duration, so that the next one can be timed.</summary>
    public void Flush()
    {
        if (_untimedCount == 0) return;
        long now = GetTimestamp();
        _monitor.Record(_untimed[.._untimedCount], now - session.NextCommandStartsAt);
        session.NextCommandStartsAt = now;
        _untimedCount = 0;
    }

    /// <summary>Returns the timestamp of a command that starts now.</summary>
    public long GetTimestamp() => session.Server.Time.GetTimestamp();

    public void Record(Command command, in CommandArguments arguments, long startedAt, bool isError, long? end = null)
    {
        long now = end ?? GetTimestamp();
        session.NextCommandStartsAt = now;
        _monitor.Record(session, command, arguments, now - startedAt, isError);
        if (command.Has(CommandFlags.Write)) RecordWrite(command, arguments, startedAt, isError);
    }

    /// <summary>Records a brief and successful command of a window without reading the clock.</summary>
    public void RecordUntimed(Command command, in CommandArguments arguments)
    {
        _untimed[_untimedCount++] = command;
        if (command.Has(CommandFlags.Write)) RecordWrite(command, arguments, session.NextCommandStartsAt, false);
    }

    public void RecordRejection(Command command) => _monitor.RecordRejection(command);

    private void RecordWrite(Command command, in CommandArguments arguments, long startedAt, bool isError)
    {
        session.Writes.Add(session.GroupName, startedAt);
        if (!isError && command is DataCommand write)
        {
            session.Features.Get<StampedeGuard>()?.OnWritten(session.GroupName, write, arguments);
        }
    }
}
