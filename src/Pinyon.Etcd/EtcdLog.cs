using Microsoft.Extensions.Logging;

namespace Pinyon.Etcd;

/// <summary>The log messages of the etcd membership provider.</summary>
internal static partial class EtcdLog
{
    [LoggerMessage(51, LogLevel.Information, "Registered this member in etcd at {Endpoint}.")]
    public static partial void Registered(ILogger logger, Uri endpoint);

    [LoggerMessage(52, LogLevel.Warning,
        "{Operation} failed at etcd endpoint {Endpoint}: {Reason}. This node keeps its current member list and "
        + "retries. If the failure persists, check that etcd is healthy and reachable.")]
    public static partial void OperationFailed(ILogger logger, string operation, Uri endpoint, string reason);

    [LoggerMessage(53, LogLevel.Warning,
        "Ignored the etcd registration of member {Name} because its value is invalid. Correct that etcd key so that "
        + "the member can join, or delete the key.")]
    public static partial void InvalidRegistration(ILogger logger, string name);

    [LoggerMessage(54, LogLevel.Warning,
        "Could not deregister this member from etcd while leaving: {Reason}. The registration will be removed when "
        + "its etcd lease expires.")]
    public static partial void DeregistrationFailed(ILogger logger, string reason);

    [LoggerMessage(55, LogLevel.Warning,
        "etcd did not respond during startup. This node serves nothing until etcd responds, and keeps "
        + "retrying. Check that the etcd endpoints are correct and reachable.")]
    public static partial void JoinTimedOut(ILogger logger);

    [LoggerMessage(56, LogLevel.Critical, "This node's name is already registered in etcd by another node. {Conflict}")]
    public static partial void NameConflict(ILogger logger, string conflict);
}
