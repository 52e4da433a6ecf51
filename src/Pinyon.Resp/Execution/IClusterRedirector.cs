using Pinyon.Resp.Codec;
using Pinyon.Resp.Connections;

namespace Pinyon.Resp.Execution;

/// <summary>Redirects the commands of cluster-mode connections. A feature of the server.</summary>
internal interface IClusterRedirector
{
    /// <summary>Checks a command with keys before it is executed or queued in a transaction.</summary>
    /// <returns>An error such as MOVED or CROSSSLOT, or null if this node is to execute the command.</returns>
    string? FindRedirect(RespSession session, Command command, CommandArguments arguments);
}
