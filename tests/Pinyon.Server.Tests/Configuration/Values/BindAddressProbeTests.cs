using System.Net;
using System.Net.Sockets;
using Pinyon.Server.Configuration.Values;
using Pinyon.TestKit.Processes;

namespace Pinyon.Server.Tests.Configuration.Values;

/// <summary>Runs alone: a process that another test starts holds a copy of each socket for a moment.</summary>
[Collection(typeof(RunsAlone))]
public sealed class BindAddressProbeTests
{
    [Fact]
    public void A_port_that_already_has_a_listener_is_reported_as_in_use()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        int port = ((IPEndPoint)listener.LocalEndpoint).Port;

        new BindAddress(IPAddress.Loopback, port).FindBindError()
            .ShouldBe($"cannot listen at 127.0.0.1:{port}: the port is in use; choose another one");
    }

    [Fact]
    public void A_wildcard_address_conflicts_with_a_loopback_listener_on_the_same_port()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        int port = ((IPEndPoint)listener.LocalEndpoint).Port;

        new BindAddress(IPAddress.Any, port).FindBindError()
            .ShouldBe($"cannot listen at 0.0.0.0:{port}: the port is in use; choose another one");
    }

    [Fact]
    public void The_IPv6_wildcard_conflicts_with_an_IPv4_listener_on_the_same_port()
    {
        if (!Socket.OSSupportsIPv6) return;
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        int port = ((IPEndPoint)listener.LocalEndpoint).Port;

        new BindAddress(IPAddress.IPv6Any, port).FindBindError()
            .ShouldBe($"cannot listen at [::]:{port}: the port is in use; choose another one");
    }

    // The side that closes first keeps the connection in TIME_WAIT, which must not keep a node from restarting.
    [Fact]
    public async Task The_port_of_a_server_that_has_just_stopped_is_available()
    {
        var listener = new TcpListener(IPAddress.Loopback, Ports.Next());
        listener.Start();
        var endPoint = (IPEndPoint)listener.LocalEndpoint;
        using (var client = new TcpClient())
        {
            await client.ConnectAsync(endPoint, TestContext.Current.CancellationToken);
            (await listener.AcceptTcpClientAsync(TestContext.Current.CancellationToken)).Dispose();
            (await client.GetStream().ReadAsync(new byte[1], TestContext.Current.CancellationToken)).ShouldBe(0);
        }

        listener.Dispose();

        new BindAddress(endPoint.Address, endPoint.Port).FindBindError().ShouldBeNull();
    }

    // 192.0.2.0/24 is kept for documentation (RFC 5737): no machine has an address in it.
    [Fact]
    public void An_address_that_does_not_belong_to_this_machine_is_reported() =>
        new BindAddress(IPAddress.Parse("192.0.2.1"), 7946).FindBindError()
            .ShouldBe("cannot listen at 192.0.2.1:7946: 192.0.2.1 is not an address of this machine");

    // Port 0 lets the system choose, so it cannot be in use.
    [Fact]
    public void A_free_port_causes_no_bind_error() =>
        new BindAddress(IPAddress.Loopback, 0).FindBindError().ShouldBeNull();
}
