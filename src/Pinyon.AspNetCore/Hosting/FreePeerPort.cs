using System.Net;
using System.Net.Sockets;
using Pinyon.Peering.Port;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// A peer port that the operating system has chosen. It is opened early, so that no other process can take the port
/// before the peer server starts.
/// </summary>
internal sealed class FreePeerPort : IDisposable
{
    private FreePeerPort(Socket listener) => Listener = listener;

    public Socket Listener { get; }

    public IPEndPoint EndPoint => (IPEndPoint)Listener.LocalEndPoint!;

    /// <summary>Listens on a free port of <paramref name="address"/>.</summary>
    /// <param name="address">The local address.</param>
    /// <param name="options">The node's options, which name the setting in an error.</param>
    /// <exception cref="StartupException">No port can be opened at the address.</exception>
    public static FreePeerPort Open(IPAddress address, PinyonOptions options)
    {
        try
        {
            return new FreePeerPort(PeerListener.Listen(new IPEndPoint(address, 0)));
        }
        catch (SocketException exception)
        {
            throw new StartupException(
                $"No peer port can be opened at {address} ({exception.Message}); give "
                + $"{options.Describe(nameof(options.PeerEndpoint))} a local address.",
                exception);
        }
    }

    /// <summary>Returns the node name with this port as a suffix, which makes it unique on this machine.</summary>
    public string MakeUnique(string name)
    {
        string suffix = $"-{EndPoint.Port}";
        return name[..Math.Min(name.Length, Member.MaxNameLength - suffix.Length)] + suffix;
    }

    public void Dispose() => Listener.Dispose();
}
