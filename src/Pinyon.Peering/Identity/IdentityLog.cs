using System.Net;
using Microsoft.Extensions.Logging;

namespace Pinyon.Peering.Identity;

/// <summary>Log messages about the authentication of peers.</summary>
internal static partial class IdentityLog
{
    [LoggerMessage(42, LogLevel.Warning,
        "Everyone who can connect to {EndPoint} can read and write all entries, unencrypted. To secure the peer port, "
            + "configure a secret file or certificates on all members.")]
    public static partial void Insecure(ILogger logger, EndPoint endPoint);

    [LoggerMessage(43, LogLevel.Warning, "Rejected a connection to the peer port from {From}: {Reason}")]
    public static partial void ConnectionRejected(ILogger logger, EndPoint? from, string reason);

    [LoggerMessage(44, LogLevel.Debug, "Rejected a connection from {From}, whose certificate is not known yet.")]
    public static partial void CertificateUnknown(ILogger logger, EndPoint? from);
}
