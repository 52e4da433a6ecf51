using System.Net;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// Resolves a cluster's DNS name and records the result, by which the peer handshake tells this cluster from another
/// one with the same cluster name.
/// </summary>
/// <param name="name">The DNS name and the peer port of the members.</param>
/// <param name="self">The address of this node, which the DNS name may not list yet.</param>
/// <param name="resolve">Returns the IP addresses of a DNS name.</param>
internal sealed class RecordingDnsResolver(
    HostPort name, HostPort self, Func<string, CancellationToken, Task<IPAddress[]>> resolve)
{
    private volatile HostPort[] _addresses = [name, self];

    /// <summary>The DNS name itself, this node's address, and the addresses from the latest lookup.</summary>
    public IEnumerable<HostPort> Addresses => _addresses;

    public async Task<IPAddress[]> ResolveAsync(string host, CancellationToken cancellationToken)
    {
        IPAddress[] found = await resolve(host, cancellationToken);
        _addresses = [name, self, .. found.Select(address => new HostPort(address.ToString(), name.Port))];
        return found;
    }
}
