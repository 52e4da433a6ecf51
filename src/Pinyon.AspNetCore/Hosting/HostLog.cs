using System.Net;
using Microsoft.Extensions.Logging;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>What is logged while a node of an application starts.</summary>
internal static partial class HostLog
{
    [LoggerMessage(1, LogLevel.Information,
        "{Name} is a member of the cluster {Cluster} at {EndPoint}. Other instances on this machine: {Others}.")]
    public static partial void Local(ILogger logger, string name, string cluster, IPEndPoint endPoint, int others);

    [LoggerMessage(2, LogLevel.Warning,
        "{Name} is alone: other instances of this application see neither its entries nor its removals. Say where the "
        + "members are (Pinyon:Dns, Pinyon:Seeds, UseCluster), or set Pinyon:JoinLocal to false if there are none. "
        + "builder.AddPinyon() reads these settings; builder.Services.AddPinyon() does not.")]
    public static partial void Alone(ILogger logger, string name);

    [LoggerMessage(3, LogLevel.Warning, "Other instances on this machine cannot find this one: {Reason}")]
    public static partial void NotAnnounced(ILogger logger, string reason);

    [LoggerMessage(4, LogLevel.Warning,
        "This node owns no keys, so it does not run the loader of group {Group}. The cluster needs one of its own.")]
    public static partial void UnusedLoader(ILogger logger, string group);

    [LoggerMessage(5, LogLevel.Warning,
        "Only the configuration names the group '{Group}', which takes a share of the memory. The code adds {Others}: "
        + "correct the name, or call AddGroup if the group is intended.")]
    public static partial void GroupNotInCode(ILogger logger, string group, string others);
}
