using System.Net;
using System.Net.Sockets;

namespace Pinyon.TestKit.Hosts;

/// <summary>A machine of a <see cref="HostNetwork"/>.</summary>
/// <param name="network">What its processes see.</param>
/// <param name="number">From 1.</param>
internal sealed class Host(NetworkNamespace network, int number)
{
    public int Number => number;

    /// <summary>Where the others reach it.</summary>
    public string Address => $"10.77.{number}.2";

    /// <summary>The words before a command that is to run on it.</summary>
    public IReadOnlyList<string> Prefix { get; } = ["nsenter", $"--net={network.Path}", "--"];

    /// <summary>Connects to a port of its loopback address, as a client on this machine does: no cut concerns it.
    /// </summary>
    public async ValueTask<Stream> ConnectAsync(int port, CancellationToken cancellationToken)
    {
        Socket socket = network.Run(
            () => new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true });
        try
        {
            await socket.ConnectAsync(IPAddress.Loopback, port, cancellationToken);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
