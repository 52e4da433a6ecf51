using System.Net;
using System.Net.Sockets;

namespace Pinyon.TestKit.Processes;

/// <summary>Finds free ports below the system's ephemeral port range.</summary>
/// <remarks>
/// No other test and no outgoing connection gets such a port, even while nothing listens on it. Port 0 is safe only for
/// a listener that stays open for as long as its port is used.
/// </remarks>
internal static class Ports
{
    private const int First = 20_000;
    private const int Last = 32_000;
    private const int BlockSize = 100;

    private static readonly Dictionary<int, Socket> ReservedBlocks = [];
    private static readonly Lock ReservationLock = new();

    private static int _next = First + (Environment.ProcessId * 37 % (Last - First));

    public static int Next() => Next(count: 1);

    /// <summary>Returns the first of several consecutive free ports.</summary>
    public static int Next(int count)
    {
        while (true)
        {
            int port = First + ((Interlocked.Add(ref _next, count) - count) % (Last - First));
            if (Enumerable.Range(port, count).All(each => TryReserveBlock(each / BlockSize) && IsFree(each)))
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

    // A port looks free until its node has started, so test processes must not choose from the same ports. A process
    // reserves a block by listening on the block's first port until it exits.
    private static bool TryReserveBlock(int block)
    {
        lock (ReservationLock)
        {
            if (ReservedBlocks.ContainsKey(block)) return true;

            var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            try
            {
                socket.Bind(new IPEndPoint(IPAddress.Loopback, block * BlockSize));
                socket.Listen();
                ReservedBlocks.Add(block, socket);
                return true;
            }
            catch (SocketException)
            {
                socket.Dispose();
                return false;
            }
        }
    }
}
