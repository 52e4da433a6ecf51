using System.Net;
using System.Net.Sockets;

namespace Pinyon.TestKit.Processes;

/// <summary>Finds free ports below the system's ephemeral port range.</summary>
internal static class Ports
{
    private const int First = 20_000;
    private const int Last = 32_000;

    private static int _next = First + (Environment.ProcessId * 37 % (Last - First));

    public static int Next() => Next(count: 1);

    /// <summary>Returns the first of several consecutive free ports.</summary>
    public static int Next(int count)
    {
        while (true)
        {
            int port = First + ((Interlocked.Add(ref _next, count) - count) % (Last - First));
            if (Enumerable.Range(port, count).All(IsFree))
            {
                return port;
            }
        }
    }

    /// <summary>Returns whether a process can listen on the port now.</summary>
    public static bool IsFree(int port)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
