using System.Net;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Pinyon.Membership.Polling;

/// <summary>
/// A membership provider that discovers the members from the IP addresses of one DNS name, such as a Docker Compose
/// service or a Kubernetes headless service.
/// </summary>
/// <remarks>
/// The name is resolved in every poll, regardless of the TTL, which Docker sets to ten minutes. If the lookup fails,
/// the previous response stays in effect.
/// </remarks>
/// <param name="self">This node, with the address at which other members reach it, and a weight of 1.</param>
/// <param name="name">The DNS name to resolve, and the peer port on which all members listen.</param>
/// <param name="introducer">Identifies the member at an address, and introduces this node to it.</param>
/// <param name="loggerFactory">The logger factory for reporting failed lookups, or null to log nothing.</param>
/// <param name="time">The clock for the delays between lookups.</param>
/// <param name="resolve">Returns the IP addresses of a DNS name.</param>
internal sealed partial class DnsMembership(
    Member self,
    HostPort name,
    IMemberIntroducer introducer,
    ILoggerFactory? loggerFactory,
    TimeProvider time,
    Func<string, CancellationToken, Task<IPAddress[]>> resolve)
    : PollingMembership(
        self, introducer, (loggerFactory ?? NullLoggerFactory.Instance).CreateLogger<DnsMembership>(), time)
{
    /// <summary>The reason why the latest DNS lookup failed, or null if it succeeded.</summary>
    private volatile string? _lookupFailure;

    /// <inheritdoc/>
    /// <remarks>The wait has a timeout, because a Kubernetes service can lack a name until a pod is ready.</remarks>
    public override FoundingObstacle? FoundingObstacle => HasList
        ? null
        : new($"the DNS name {name.Host} cannot be resolved", "Check the name and the DNS server.")
        {
            HasTimeout = true,
        };

    protected override bool IsJoinOver => base.IsJoinOver || _lookupFailure is not null;

    protected override async Task<IEnumerable<HostPort>?> ListAsync(CancellationToken cancellationToken)
    {
        try
        {
            IPAddress[] addresses = await resolve(name.Host, cancellationToken);
            _lookupFailure = null;
            return addresses.Select(address => new HostPort(address.ToString(), name.Port));
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            if (_lookupFailure is null) LogResolutionFailed(Logger, name.Host, exception.Message);
            _lookupFailure = exception.Message;
            return null;
        }
    }

    protected override string? FindProblem()
    {
        if (_lookupFailure is { } reason)
        {
            return $"The DNS name {name.Host} cannot be resolved ({reason}), so this node may not know all members. "
                + "Check the name and the DNS server.";
        }

        HostPort[] silent = Addresses.SilentAddresses;
        return silent.Length == 0
            ? null
            : $"No member has replied at {silent.Length} of the addresses of {name.Host}, such as {silent[0]}. "
                + "Check that the peer port is reachable, and that all members have the same secret.";
    }

    protected override void OnJoinTimedOut()
    {
        if (_lookupFailure is null) LogJoinIncomplete(Logger, name.Host);
    }

    [LoggerMessage(60, LogLevel.Warning,
        "The DNS name {Name} cannot be resolved: {Reason}. The member list is unchanged, and the lookup will be "
        + "retried. If this persists, check the name and the DNS server. A Kubernetes service needs "
        + "publishNotReadyAddresses, or it lists only ready pods.")]
    private static partial void LogResolutionFailed(ILogger logger, string name, string reason);

    [LoggerMessage(61, LogLevel.Warning,
        "Some addresses of the DNS name {Name} have not replied yet. This node keeps trying to reach the members at "
        + "those addresses. If this persists, check that their peer ports are reachable.")]
    private static partial void LogJoinIncomplete(ILogger logger, string name);
}
