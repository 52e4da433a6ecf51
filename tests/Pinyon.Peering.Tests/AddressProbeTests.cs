using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Pinyon.TestKit.Processes;

namespace Pinyon.Peering.Tests;

public sealed class AddressProbeTests
{
    private readonly FakeTimeProvider _time = new();

    [Fact]
    public async Task A_closed_port_is_vacant_and_counts_once_for_both_IP_versions() =>
        (await ProbeAsync(Ports.Next())).ShouldHaveSingleItem().State.ShouldBe(AddressState.Vacant);

    [Fact]
    public async Task A_port_that_sends_no_hello_is_silent()
    {
        using var frozen = new TcpListener(IPAddress.Loopback, 0);
        frozen.Start();

        Task<ProbedAddress[]> probing = ProbeAsync(((IPEndPoint)frozen.LocalEndpoint).Port);
        _time.Advance(TimeSpan.FromSeconds(2));

        (await probing).ShouldHaveSingleItem().State.ShouldBe(AddressState.Silent);
    }

    [Fact]
    public async Task The_address_of_a_member_that_has_answered_is_not_probed() =>
        (await ProbeAsync(1, new HostPort("127.0.0.1", 1))).ShouldBeEmpty();

    private async Task<ProbedAddress[]> ProbeAsync(int port, params HostPort[] skipped)
    {
        IPAddress[] addresses = [IPAddress.IPv6Loopback, IPAddress.Loopback];
        var resolver = new HostResolver(_ => Task.FromResult(addresses), _time);
        using var transport = new PeerTransport(TestPeering.Untimed with { TimeProvider = _time, Resolver = resolver });
        return await transport.ProbeAddressesAsync(
            new HostPort("10.0.0.1", port), [new("members", port)], skipped, TestContext.Current.CancellationToken);
    }
}
