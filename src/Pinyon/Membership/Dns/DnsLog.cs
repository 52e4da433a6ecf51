using Microsoft.Extensions.Logging;

namespace Pinyon.Membership.Dns;

/// <summary>The log messages of <see cref="DnsMembership"/>.</summary>
internal static partial class DnsLog
{
    [LoggerMessage(60, LogLevel.Warning,
        "The DNS name {Name} cannot be resolved: {Reason}. The member list is unchanged, and the lookup will be "
        + "retried. If this persists, check the name and the DNS server. A Kubernetes service has no addresses until "
        + "its first pod is ready.")]
    public static partial void ResolutionFailed(ILogger logger, string name, string reason);

    [LoggerMessage(61, LogLevel.Warning,
        "Some addresses of the DNS name {Name} have not replied yet. This node starts without the members at those "
        + "addresses and keeps trying. If this persists, check that their peer ports are reachable.")]
    public static partial void JoinIncomplete(ILogger logger, string name);

    [LoggerMessage(62, LogLevel.Critical,
        "A node that was found through DNS has the same name as this node. {Conflict}")]
    public static partial void NameConflict(ILogger logger, string conflict);

    [LoggerMessage(63, LogLevel.Error,
        "Probing the members that were found through DNS failed with an exception, and will be retried.")]
    public static partial void ProbeFailed(ILogger logger, Exception exception);
}
