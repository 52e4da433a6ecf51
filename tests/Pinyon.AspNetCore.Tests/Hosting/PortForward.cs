using System.Net;
using System.Net.Sockets;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Forwards a loopback port. Like Docker's proxy, it accepts connections while its target is down.</summary>
internal sealed class PortForward : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, Ports.Next());
    private readonly List<TcpClient> _connections = [];
    private int _targetPort;

    public PortForward(int targetPort)
    {
        _targetPort = targetPort;
        _listener.Start();
        Address = $"{_listener.LocalEndpoint}";
        _ = AcceptAsync();
    }

    public string Address { get; }

    /// <summary>Closes the open connections, and forwards new connections to another port.</summary>
    public void SwitchTo(int targetPort)
    {
        lock (_connections)
        {
            _targetPort = targetPort;
            _connections.ForEach(connection => connection.Dispose());
        }
    }

    public void Dispose()
    {
        _listener.Dispose();
        SwitchTo(0);
    }

    private static async Task IgnoreCloseAsync(Func<Task> work)
    {
        try
        {
            await work();
        }
        catch (Exception error) when (error is SocketException or IOException or InvalidOperationException)
        {
            // The test or one of the two sides has closed the socket.
        }
    }

    private static Task CopyAsync(TcpClient from, TcpClient to) =>
        IgnoreCloseAsync(() => from.GetStream().CopyToAsync(to.GetStream(), CancellationToken.None));

    private Task AcceptAsync() => IgnoreCloseAsync(async () =>
    {
        while (true) _ = ForwardAsync(await _listener.AcceptTcpClientAsync(CancellationToken.None));
    });

    private Task ForwardAsync(TcpClient accepted) => IgnoreCloseAsync(async () =>
    {
        using TcpClient client = accepted;
        using var target = new TcpClient { NoDelay = true };
        client.NoDelay = true;
        lock (_connections) _connections.Add(client);
        await target.ConnectAsync(IPAddress.Loopback, _targetPort, CancellationToken.None);
        await Task.WhenAny(CopyAsync(client, target), CopyAsync(target, client));
    });
}
