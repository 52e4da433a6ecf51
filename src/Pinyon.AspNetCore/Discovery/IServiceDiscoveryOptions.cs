using Microsoft.Extensions.Logging;

namespace Pinyon.AspNetCore.Discovery;

/// <summary>
/// The options of a service discovery system, such as etcd, whose membership provider is implemented in another
/// package.
/// </summary>
internal interface IServiceDiscoveryOptions
{
    /// <summary>
    /// The addresses of the service discovery servers. An empty list means that this service discovery is not used.
    /// </summary>
    IReadOnlyList<HostPort> Addresses { get; }

    /// <summary>
    /// Validates these options for the given cluster name, and returns one message per validation error.
    /// </summary>
    IEnumerable<string> Validate(string clusterName);

    /// <summary>
    /// Creates the membership provider that registers <paramref name="self"/> with the service discovery system and
    /// tracks the other members.
    /// </summary>
    IJoinableMembershipProvider CreateProvider(
        Member self, string clusterName, IMemberProbe probe, ILoggerFactory loggers, TimeProvider time);
}
