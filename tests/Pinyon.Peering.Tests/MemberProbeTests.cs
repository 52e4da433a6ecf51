using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Pinyon.Messages;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Peering.Tests.Identity;

namespace Pinyon.Peering.Tests;

/// <summary>Tests the probe that identifies the member at an address.</summary>
public sealed class MemberProbeTests : IPeerHandler
{
    private static CancellationToken Token => TestContext.Current.CancellationToken;

    PeerHello IPeerHandler.Hello => new("node1", RunId: 7, Clock: 1);

    ValueTask<PeerReply> IPeerHandler.HandleAsync(PeerRequest request, CancellationToken cancellationToken) =>
        throw new InvalidOperationException("A probe asks for nothing.");

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_probe_returns_the_name_and_run_ID_of_a_member(bool isEncrypted)
    {
        var options = TestPeering.Untimed with
        {
            Identity = isEncrypted ? MemberFiles.WithSecret("node1", MemberFiles.Secret) : null,
        };
        await using PeerHost host = await PeerHost.StartAsync(this, options);
        using var transport = new PeerTransport(options);

        Member? found = await transport.ProbeAsync(new HostPort("127.0.0.1", host.Address.Port), Token);

        found.ShouldBe(new Member("node1", host.Address.Authority) { RunId = 7 });
        host.Warnings.ShouldBeEmpty();
    }

    [Fact]
    public async Task A_probe_returns_null_for_a_member_of_another_cluster()
    {
        var options = TestPeering.Untimed with { Identity = MemberFiles.WithSecret("node1", MemberFiles.Secret) };
        await using PeerHost host = await PeerHost.StartAsync(this, options);
        using var outsider = new PeerTransport(
            TestPeering.Untimed with { Identity = MemberFiles.WithSecret("node2", new string('7', 64)) });

        (await outsider.ProbeAsync(new HostPort("127.0.0.1", host.Address.Port), Token)).ShouldBeNull();
    }

    [Fact]
    public async Task A_probe_of_a_silent_process_returns_null_after_two_seconds()
    {
        using var frozen = new TcpListener(IPAddress.Loopback, 0);
        frozen.Start();
        var time = new FakeTimeProvider();
        using var transport = new PeerTransport(TestPeering.Untimed with { TimeProvider = time });
        var address = new HostPort("127.0.0.1", ((IPEndPoint)frozen.LocalEndpoint).Port);

        Task<Member?> asked = transport.ProbeAsync(address, Token).AsTask();
        using TcpClient taken = await frozen.AcceptTcpClientAsync(Token);
        asked.IsCompleted.ShouldBeFalse();
        time.Advance(TimeSpan.FromSeconds(2));

        (await asked).ShouldBeNull();
    }
}
