using System.Collections.Frozen;
using System.Net;
using System.Net.Sockets;

namespace Pinyon.Peering.Port;

/// <summary>The IP addresses of the members. Without an identity, places are kept for them.</summary>
/// <param name="members">Lists the members.</param>
/// <param name="time">Says when their names have to be resolved again.</param>
internal sealed class KnownAddresses(Func<IEnumerable<Member>> members, TimeProvider time)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(10);

    private volatile FrozenSet<IPAddress> _known = [];
    private long _since;

    /// <summary>Whether a connection comes from a member's address, as they were some seconds ago.</summary>
    public bool Contains(EndPoint? from)
    {
        if (time.GetElapsedTime(Volatile.Read(ref _since)) > Interval) Refresh();
        return from is IPEndPoint known && _known.Contains(Plain(known.Address));
    }

    /// <summary>Begins to resolve the names of the members.</summary>
    public void Refresh()
    {
        Volatile.Write(ref _since, time.GetTimestamp());
        _ = ResolveAsync();
    }

    private static IPAddress Plain(IPAddress address) => address.IsIPv4MappedToIPv6 ? address.MapToIPv4() : address;

    private static async Task<IPAddress[]> ResolveAsync(string host)
    {
        try
        {
            return await Dns.GetHostAddressesAsync(host);
        }
        catch (Exception fault) when (fault is SocketException or ArgumentException)
        {
            return [];   // this node cannot reach such a member either
        }
    }

    private async Task ResolveAsync()
    {
        IEnumerable<string> hosts = members().Select(member => member.Address.Host).Distinct();
        IPAddress[][] found = await Task.WhenAll(hosts.Select(ResolveAsync));
        _known = found.SelectMany(static addresses => addresses).Select(Plain).ToFrozenSet();
    }
}
