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

    [LoggerMessage(2, LogLevel.Warning,
        "{Name} is alone because no cluster is configured: other instances of this application will not see its "
        + "writes or removals. Set Pinyon:Dns or Pinyon:Seeds, or call JoinAsLiteMember. If there is only one "
        + "instance, set Pinyon:JoinLocal to false. "
        + "builder.AddPinyon() reads these settings; builder.Services.AddPinyon() does not.")]
    public static partial void NoClusterConfigured(ILogger logger, string name);

    [LoggerMessage(3, LogLevel.Warning,
        "Failed to register this node for local discovery, so other instances on this machine cannot find it. "
        + "Check the permissions of the folder, or set Pinyon:Seeds. {Reason}")]
    public static partial void LocalRegistrationFailed(ILogger logger, string reason);

    [LoggerMessage(4, LogLevel.Warning,
        "This node is a lite member and owns no keys, so it does not run the loader of group {Group}. "
        + "Configure the loader on the members that own keys.")]
    public static partial void LoaderIgnoredOnLiteMember(ILogger logger, string group);

    [LoggerMessage(5, LogLevel.Warning,
        "The group '{Group}' is defined in the configuration but not in code, and takes a share of the memory budget. "
        + "The code adds {Others}. Correct the name, or call AddGroup if the group is intended.")]
    public static partial void GroupOnlyInConfiguration(ILogger logger, string group, string others);
}
