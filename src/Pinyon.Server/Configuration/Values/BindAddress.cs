using System.Net;
using System.Net.Sockets;
using Pinyon.AspNetCore.Configuration;

namespace Pinyon.Server.Configuration.Values;

/// <summary>An IP address and port on which this node listens.</summary>
internal readonly record struct BindAddress(IPAddress Address, int Port)
{
    /// <summary>Whether the address is 0.0.0.0 or [::], which listens on all interfaces.</summary>
    public bool IsWildcard => MemberAddresses.IsWildcard(Address);

    public IPEndPoint ToEndPoint() => new(Address, Port);

    /// <summary>
    /// Returns the address at which a client on this machine can connect to this endpoint. A wildcard address is
    /// replaced by loopback.
    /// </summary>
    public HostPort ToHostPort()
    {
        IPAddress loopback =
            Address.AddressFamily is AddressFamily.InterNetwork ? IPAddress.Loopback : IPAddress.IPv6Loopback;
        return new HostPort($"{(IsWildcard ? loopback : Address)}", Port);
    }

    /// <summary>Returns true if one machine cannot listen on both endpoints at the same time.</summary>
    public bool CollidesWith(BindAddress other) =>
        Port == other.Port && (IsWildcard || other.IsWildcard || Address.Equals(other.Address));

    /// <summary>Tests whether this process can bind the endpoint. It never listens or accepts a client.</summary>
    /// <returns>Null on success; otherwise the rest of an error message that begins with the flag.</returns>
    public string? FindBindError()
    {
        try
        {
            using var socket = new Socket(Address.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            // For [::], bind the IPv4 port too, because Kestrel will do the same.
            if (Address.Equals(IPAddress.IPv6Any)) socket.DualMode = true;
            socket.Bind(ToEndPoint());
            return null;
        }
        catch (SocketException exception)
        {
            return $"cannot listen at {this}: " + exception.SocketErrorCode switch
            {
                SocketError.AddressAlreadyInUse => "the port is in use; choose another one",
                SocketError.AddressNotAvailable => $"{Address} is not an address of this machine",
                SocketError.AccessDenied => $"this user is not permitted to bind port {Port}",
                _ => exception.Message.TrimEnd('.'),
            };
        }
    }

    /// <summary>Formats the endpoint as <c>ADDR:PORT</c>, with brackets around an IPv6 address.</summary>
    public override string ToString() => ToEndPoint().ToString();
}
