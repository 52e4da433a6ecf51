using System.Net;
using System.Net.Sockets;

namespace Pinyon.Server.Loaders;

/// <summary>Connects to the first address of a host that answers ("Happy Eyeballs", RFC 8305).</summary>
/// <remarks>
/// The next attempt starts when one fails, or after <see cref="AttemptDelay"/>, and the earlier ones continue. The
/// platform's <c>ConnectAlgorithm.Parallel</c> races only IPv4 against IPv6, and tries the addresses of each in turn.
/// </remarks>
internal static class AddressRacer
{
    public static readonly TimeSpan AttemptDelay = TimeSpan.FromMilliseconds(250);

    /// <exception cref="SocketException">The name does not resolve, or all addresses have failed.</exception>
    public static async ValueTask<Stream> ConnectAsync(
        DnsEndPoint host, TimeProvider time, CancellationToken cancellationToken)
    {
        IPAddress[] addresses = IPAddress.TryParse(host.Host, out IPAddress? literal)
            ? [literal]
            : await Dns.GetHostAddressesAsync(host.Host, cancellationToken).ConfigureAwait(false);

        // Alternate between the IP versions, because often all addresses of one are unreachable.
        IEnumerable<IPEndPoint> endpoints = addresses.GroupBy(address => address.AddressFamily)
            .SelectMany(family => family.Index())
            .OrderBy(each => each.Index)
            .Select(each => new IPEndPoint(each.Item, host.Port));
        Socket socket = await RaceAsync(new(endpoints), time, cancellationToken).ConfigureAwait(false);
        return new NetworkStream(socket, ownsSocket: true);
    }

    /// <summary>Returns the socket that connects first, and closes the others.</summary>
    /// <exception cref="SocketException">All attempts have failed. The error is that of the last one.</exception>
    public static async Task<Socket> RaceAsync(
        Queue<IPEndPoint> untried, TimeProvider time, CancellationToken cancellationToken)
    {
        using var race = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<Task<Socket>> attempts = [];
        try
        {
            while (true)
            {
                if (untried.TryDequeue(out IPEndPoint? next)) attempts.Add(TryAsync(next, race.Token));
                var delay = Task.Delay(untried.Count > 0 ? AttemptDelay : Timeout.InfiniteTimeSpan, time, race.Token);
                Task first = await Task.WhenAny([.. attempts, delay]).ConfigureAwait(false);
                cancellationToken.ThrowIfCancellationRequested();
                if (first is not Task<Socket> ended) continue;

                attempts.Remove(ended);
                if (ended.Exception is null || attempts.Count + untried.Count == 0) return await ended;
            }
        }
        finally
        {
            await race.CancelAsync().ConfigureAwait(false);
            foreach (Task<Socket> loser in attempts)
            {
                await ((Task)loser).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                if (loser.IsCompletedSuccessfully) (await loser).Dispose();
            }
        }
    }

    private static async Task<Socket> TryAsync(IPEndPoint endpoint, CancellationToken cancellationToken)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(endpoint, cancellationToken).ConfigureAwait(false);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
