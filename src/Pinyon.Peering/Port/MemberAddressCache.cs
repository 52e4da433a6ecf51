using System.Collections.Frozen;
using System.Net;
using System.Net.Sockets;

namespace Pinyon.Peering.Port;

/// <summary>
/// Caches the resolved IP addresses of the cluster's members. Without TLS, the peer port recognizes members by these
/// addresses, and closes other connections first when it reaches its connection limit.
/// </summary>
/// <param name="members">Returns the current members.</param>
/// <param name="time">The clock that determines when the host names are resolved again.</param>
/// <param name="tasks">The owner of the refreshes.</param>
internal sealed class MemberAddressCache(Func<IEnumerable<Member>> members, TimeProvider time, BackgroundTasks tasks)
{
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(10);

    private volatile FrozenSet<IPAddress> _addresses = [];
    private long _lastRefresh;

    /// <summary>
    /// Returns whether an endpoint has a member's IP address, according to the cache. Starts a background refresh if
    /// the cache is older than 10 seconds.
    /// </summary>
    public bool Contains(EndPoint? endPoint)
    {
        if (time.GetElapsedTime(Volatile.Read(ref _lastRefresh)) > RefreshInterval) Refresh();
        return endPoint is IPEndPoint ipEndPoint && _addresses.Contains(Normalize(ipEndPoint.Address));
    }

    /// <summary>Starts resolving the members' host names in the background.</summary>
    public void Refresh()
    {
        Volatile.Write(ref _lastRefresh, time.GetTimestamp());
        tasks.Observe(ResolveAsync());
    }

    private static IPAddress Normalize(IPAddress address) => address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;

    private static async Task<IPAddress[]> ResolveAsync(string host)
    {
        try
        {
            return await Dns.GetHostAddressesAsync(host);
        }
        catch (Exception exception) when (exception is SocketException or ArgumentException)
        {
            return []; // Ignore a member whose name does not resolve; this node cannot connect to it either.
        }
    }

    private async Task ResolveAsync()
    {
        IEnumerable<string> hosts = members().Select(member => member.Address.Host).Distinct();
        IPAddress[][] found = await Task.WhenAll(hosts.Select(ResolveAsync));
        _addresses = found.SelectMany(static addresses => addresses).Select(Normalize).ToFrozenSet();
    }
}
