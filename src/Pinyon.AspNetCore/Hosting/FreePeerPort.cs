using System.Net;
using System.Net.Sockets;
using Pinyon.Peering.Port;

namespace Pinyon.AspNetCore.Hosting;

/// <summary>
/// A peer port that was chosen because it is free. It is opened early, so that no other process can take the port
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
    /// <param name="ports">The ports to try, in order. Without any, the operating system chooses.</param>
    /// <exception cref="StartupException">No port can be opened at the address.</exception>
    public static FreePeerPort Open(IPAddress address, PinyonOptions options, params int[] ports)
    {
        SocketException? failure = null;
        foreach (int port in ports.DefaultIfEmpty(0))
        {
            try
            {
                return new FreePeerPort(PeerListener.Listen(new IPEndPoint(address, port)));
            }
            catch (SocketException exception)
            {
                failure = exception;
            }
        }

        string fix = ports.Length == 0 ? "a local address" : $"a port other than {string.Join(", ", ports)}";
        throw new StartupException(
            $"No peer port can be opened at {address} ({failure!.Message}); give "
            + $"{options.Describe(nameof(options.PeerEndpoint))} {fix}.",
            failure);
    }

    /// <summary>Returns the node name with this port as a suffix, which makes it unique on this machine.</summary>
    public string MakeUnique(string name) => AddSuffix(name, $"-{EndPoint.Port}");

    /// <summary>Appends a suffix to a name, which is shortened if the result would be too long.</summary>
    public static string AddSuffix(string name, string suffix) =>
        name[..Math.Min(name.Length, Member.MaxNameLength - suffix.Length)] + suffix;

    public void Dispose() => Listener.Dispose();
}
