using Microsoft.Extensions.Logging;

namespace Pinyon.Membership.Dns;

internal static partial class DnsLog
{
    [LoggerMessage(60, LogLevel.Warning,
        "{Name} cannot be resolved: {Reason}. The members stay as they are, and it is tried again.")]
    public static partial void Failed(ILogger logger, string name, string reason);

    [LoggerMessage(61, LogLevel.Warning,
        "No member answers yet at some or all addresses of {Name}. This node goes on without them, and keeps looking.")]
    public static partial void Incomplete(ILogger logger, string name);

    [LoggerMessage(62, LogLevel.Critical, "{Conflict}")]
    public static partial void NameTaken(ILogger logger, string conflict);
}
