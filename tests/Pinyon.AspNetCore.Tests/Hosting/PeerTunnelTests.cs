using System.Net;
using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text;
using Microsoft.Extensions.DependencyInjection;
using Pinyon.AspNetCore.Hosting;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;
using WebSockets;

namespace Pinyon.AspNetCore.Tests.Hosting;

/// <summary>Tests applications that register the tunnel of the WebSockets sample, over real sockets.</summary>
[Trait("Tier", "integration")]
public sealed class PeerTunnelTests
{
    private const string Secret = "00112233445566778899aabbccddeeff";

    private readonly int[] _ports = [Ports.Next(), Ports.Next()];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("pinyon-websocket", null, 1)]
    [InlineData("pinyon-websocket", Secret, 1)]
    [InlineData("other", null, 0)]
    [InlineData("other", Secret, 0)]
    [InlineData(null, null, 0)]
    [InlineData(null, Secret, 0)]
    public async Task Two_nodes_share_values_and_use_a_tunnel_only_if_both_have_the_same(
        string? secondProtocol, string? secret, int tunneledConnections)
    {
        IPeerTunnel? secondTunnel = secondProtocol is null ? null : new RenamedTunnel(secondProtocol, (byte)'G');
        await using PinyonHost first = await StartAsync(0, new WebSocketTunnel(), secret);
        await using PinyonHost second = await StartAsync(1, secondTunnel, secret);

        // With eight keys, both nodes own some.
        for (int i = 0; i < 8; i++)
        {
            byte[] value = new byte[i % 2 == 0 ? 10 : 1 << 20];
            new Random(i).NextBytes(value);
            await first.Node.GetGroup("default").SetAsync($"{i}", new CacheValue(value), Token);
            CacheEntry? entry = await second.Node.GetGroup("default").GetAsync($"{i}", Token);
            entry!.Value.Bytes.Span.SequenceEqual(value).ShouldBeTrue();
        }

        await Wait.UntilAsync(() => CountConnections(first) == (tunneledConnections, 1 - tunneledConnections));
        await Wait.UntilAsync(() => CountConnections(second) == (tunneledConnections, 1 - tunneledConnections));
    }

    [Fact]
    public async Task A_client_with_a_service_key_uses_the_tunnel_with_that_key()
    {
        await using PinyonHost server = await StartAsync(0, new WebSocketTunnel());
        await using PinyonHost other = await StartAsync(1, tunnel: null);
        var tunnel = new RenamedTunnel("pinyon-websocket", (byte)'G');
        var services = new ServiceCollection();
        services.AddKeyedSingleton<IPeerTunnel>("orders", tunnel).AddPinyon("orders", options =>
        {
            options.Servers = $"127.0.0.1:{_ports[0]}";
            options.RequestTimeout = TimeSpan.FromSeconds(30);
        });
        await using ServiceProvider client = services.BuildServiceProvider();

        CacheGroup group = client.GetRequiredKeyedService<PinyonNode>("orders").GetGroup("default");
        await group.SetAsync("pine", new CacheValue("nut"u8.ToArray()), Token);

        (await server.Node.GetGroup("default").GetAsync("pine", Token)).ShouldNotBeNull();
        await Wait.UntilAsync(() => tunnel.HasConnected && CountConnections(server) == (0, 1));
    }

    [Theory]
    [InlineData("GET / HTTP/1.1\r\n\r\n", 0)]
    [InlineData("GET / HTTP/1.1\r\nSec-WebSocket-Key: a\r\nOrigin: http://evil.example\r\n\r\n", 0)]
    [InlineData("GET /", 4091)]
    public async Task A_bad_handshake_closes_only_its_own_connection(string request, int padding)
    {
        await using PinyonHost host = await StartAsync(0, new WebSocketTunnel());
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, _ports[0], Token);

        await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request + new string('a', padding)), Token);

        (await client.GetStream().ReadAsync(new byte[1], Token)).ShouldBe(0);
        using var other = new ClientWebSocket { Options = { Proxy = null } };
        await other.ConnectAsync(new Uri($"ws://127.0.0.1:{_ports[0]}"), Token);
    }

    [Theory]
    [InlineData("", 'G', "RenamedTunnel.Protocol must")]
    [InlineData("pinyon-peer", 'G', "RenamedTunnel.Protocol must")]
    [InlineData("other", 'p', "RenamedTunnel.FirstByte must")]
    public async Task A_tunnel_that_the_peer_port_cannot_recognize_fails_the_start(
        string protocol, char firstByte, string error) =>
        (await Should.ThrowAsync<StartupException>(StartAsync(0, new RenamedTunnel(protocol, (byte)firstByte))))
            .Reason.ShouldStartWith(error);

    private static (long Tunneled, long Plain) CountConnections(PinyonHost host)
    {
        var statistics = host.Services.GetRequiredService<NodeHostedService>().Server!.Statistics;
        return (statistics.TunneledConnections, statistics.PeerConnections);
    }

    private Task<PinyonHost> StartAsync(int node, IPeerTunnel? tunnel, string? secret = null) => PinyonHost.StartAsync(
        pinyon =>
        {
            if (tunnel is not null) pinyon.Services.AddSingleton(tunnel);
            pinyon.UseStatic(_ports.Select((port, number) => $"n{number}=127.0.0.1:{port}")).Configure(options =>
            {
                options.Name = $"n{node}";
                options.MemoryBytes = 64 << 20;
                options.PeerSecret = secret;
                options.RequestTimeout = TimeSpan.FromSeconds(30);
            });
        },
        Token);

    private sealed record RenamedTunnel(string Protocol, byte FirstByte) : IPeerTunnel
    {
        public bool HasConnected { get; private set; }

        public Stream Connect(Stream connection)
        {
            HasConnected = true;
            return new WebSocketTunnel().Connect(connection);
        }

        public Stream Accept(Stream connection) => new WebSocketTunnel().Accept(connection);
    }
}
