using System.Text;
using Pinyon.Routing;

namespace Pinyon.Resp.Cluster;

/// <summary>A member to which cluster-aware clients can connect.</summary>
/// <param name="Name">The member's name.</param>
/// <param name="Address">The advertised address of the member's cluster-mode port.</param>
internal sealed record ClusterNode(string Name, HostPort Address)
{
    /// <summary>The node ID of Redis Cluster: 40 hexadecimal digits, which depend only on the member's name.</summary>
    public string Id { get; } = CreateId(Name);

    /// <summary>Formats an address as Redis Cluster does, without brackets around an IPv6 host.</summary>
    public static string Format(HostPort address) => $"{address.Host}:{address.Port}";

    private static string CreateId(string name)
    {
        const int Length = 40;
        return $"{Hash(1):x16}{Hash(2):x16}{Hash(3):x16}"[..Length];

        ulong Hash(int part) => MemberHash.Of(Encoding.UTF8.GetBytes($"{part}:{name}"));
    }
}
