using System.Net;
using Microsoft.Extensions.Logging;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>Log messages that are written while a node that is embedded in an application starts.</summary>
internal static partial class HostingLog
{
    [LoggerMessage(1, LogLevel.Information,
        "{Name} is a member of the cluster {Cluster} at {EndPoint}. Other instances on this machine: {Others}.")]
    public static partial void JoinedLocalCluster(
        ILogger logger, string name, string cluster, IPEndPoint endPoint, int others);

    [LoggerMessage(3, LogLevel.Warning,
        "Failed to register this node for local discovery, so other instances on this machine cannot find it. Make the "
        + "folder pinyon/instances in the user's local application data writable, or set Pinyon:Seeds to join the "
        + "instances by address. The error was: {Reason}")]
    public static partial void LocalRegistrationFailed(ILogger logger, string reason);

    [LoggerMessage(5, LogLevel.Warning,
        "The group '{Group}' is defined in the configuration but not in code, and takes a share of the memory budget. "
        + "If the name is misspelled, change it to one of the groups in code: {Others}. If the group is intended, call "
        + "AddGroup for it to remove this warning.")]
    public static partial void GroupOnlyInConfiguration(ILogger logger, string group, string others);
}
