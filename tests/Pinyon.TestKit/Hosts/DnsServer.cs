using System.Net;
using System.Net.Sockets;
using System.Text;

namespace Pinyon.TestKit.Hosts;

/// <summary>Answers the A and AAAA queries (RFC 1035) of all hosts in a <see cref="HostNetwork"/>.</summary>
internal sealed class DnsServer : IDisposable
{
    private const int HeaderLength = 12;
    private const byte TypeA = 1;
    private const byte TypeAaaa = 28;

    private readonly UdpClient[] _sockets;
    private readonly Func<string, IEnumerable<string>> _findAddresses;

    /// <summary>Starts the server. Processes that start on the hosts from now on use it.</summary>
    /// <param name="network">The hosts.</param>
    /// <param name="findAddresses">Returns the IP addresses for the first label of a name.</param>
    public DnsServer(HostNetwork network, Func<string, IEnumerable<string>> findAddresses)
    {
        _findAddresses = findAddresses;
        _sockets = [.. network.Hosts.Select(host => host.RedirectDns())];
        foreach (UdpClient socket in _sockets) _ = ServeAsync(socket);
    }

    /// <summary>The time that each answer takes.</summary>
    public TimeSpan Delay { get; init; }

    public void Dispose() => Array.ForEach(_sockets, socket => socket.Dispose());

    private async Task ServeAsync(UdpClient socket)
    {
        while (true) _ = AnswerAsync(socket, await socket.ReceiveAsync());
    }

    private async Task AnswerAsync(UdpClient socket, UdpReceiveResult query)
    {
        await Task.Delay(Delay, TimeProvider.System);
        await socket.SendAsync(CreateAnswer(query.Buffer), query.RemoteEndPoint);
    }

    private byte[] CreateAnswer(byte[] query)
    {
        string label = Encoding.ASCII.GetString(query, HeaderLength + 1, query[HeaderLength]);
        int nameEnd = Array.IndexOf(query, (byte)0, HeaderLength);
        byte type = query[nameEnd + 2];
        byte[][] addresses = [.. _findAddresses(label)
            .Select(address => IPAddress.Parse(address).GetAddressBytes())
            .Where(address => type == (address.Length == 4 ? TypeA : TypeAaaa))];
        byte[] header = [query[0], query[1], 0x81, 0x80, 0, 1, 0, (byte)addresses.Length, 0, 0, 0, 0];
        byte[] question = query[HeaderLength..(nameEnd + 5)];
        return [.. header, .. question, .. addresses.SelectMany(CreateRecord)];

        // A pointer to the question's name, the type, the class, a time to live of zero, and the address.
        byte[] CreateRecord(byte[] address) =>
            [0xC0, HeaderLength, 0, type, 0, 1, 0, 0, 0, 0, 0, (byte)address.Length, .. address];
    }
}
