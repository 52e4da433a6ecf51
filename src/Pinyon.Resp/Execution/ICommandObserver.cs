using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Execution;

/// <summary>Collects statistics about commands. A feature of the server, called once for every command.</summary>
internal interface ICommandObserver
{
    /// <summary>Records a command whose reply has been written.</summary>
    /// <param name="session">The session that sent the command.</param>
    /// <param name="command">The command's row.</param>
    /// <param name="arguments">The command's arguments.</param>
    /// <param name="elapsedTimestamp">
    /// The command's duration in the unit of <see cref="TimeProvider.GetTimestamp"/>, including any wait for other
    /// members.
    /// </param>
    /// <param name="isError">Whether the reply is an error.</param>
    void OnExecuted(
        RespSession session, Command command, CommandArguments arguments, long elapsedTimestamp, bool isError);

    /// <summary>Records a command that was not executed. Its row is null if the command is unknown.</summary>
    void OnRejected(Command? command, string error);
}
