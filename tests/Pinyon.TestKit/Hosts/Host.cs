using System.Net;
using System.Net.Sockets;

namespace Pinyon.TestKit.Hosts;

/// <summary>A host in a <see cref="HostNetwork"/>.</summary>
/// <param name="network">The network namespace of the host's processes.</param>
/// <param name="number">The host's number, starting at 1.</param>
internal sealed class Host(NetworkNamespace network, int number)
{
    public int Number => number;

    /// <summary>The IP address at which other hosts reach this host.</summary>
    public string Address => $"10.77.{number}.2";

    /// <summary>The host's address after <see cref="HostNetwork.AddIPv6"/>.</summary>
    public string IPv6Address => $"fd77:{number}::2";

    /// <summary>The command-line prefix that runs a command on this host.</summary>
    public IReadOnlyList<string> Prefix { get; private set; } = ["nsenter", $"--net={network.Path}", "--"];

    /// <summary>Runs a function whose new sockets belong to this host.</summary>
    public T Run<T>(Func<T> work) => network.Run(work);

    /// <summary>Returns a socket that receives the DNS queries of the commands that start from now on.</summary>
    public UdpClient RedirectDns()
    {
        // With an empty configuration, the resolver asks the loopback address. Only the command sees the mount.
        const string Script = "mount --bind /dev/null /etc/resolv.conf && exec \"$@\"";
        Prefix = [.. Prefix, "unshare", "--mount", "--propagation", "private", "sh", "-c", Script, "sh"];
        return network.Run(() => new UdpClient(new IPEndPoint(IPAddress.Loopback, 53)));
    }

    /// <summary>Returns a handler that sends each request to its port on the host's loopback address.</summary>
    public SocketsHttpHandler CreateHttpHandler() => new()
    {
        ConnectCallback = (context, token) => ConnectAsync(context.DnsEndPoint.Port, token),
        UseCookies = false,
        UseProxy = false,
    };

    /// <summary>
    /// Connects to a port on the host's loopback address, like a local client. Cut links do not affect the connection.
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
