using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Time.Testing;
using Pinyon.AspNetCore.Hosting;
using Pinyon.Peering;
using Pinyon.TestKit;
using Pinyon.TestKit.Processes;

namespace Pinyon.AspNetCore.Tests;

/// <summary>
/// Checks that a simulation's <see cref="TimeProvider"/> is used by the node and by both ends of its connections.
/// </summary>
public sealed class TimeProviderTests : IDisposable
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private readonly VirtualFakeTime _time = new();
    private readonly TcpListener _silent = new(IPAddress.Loopback, 0);
    private readonly IHost _host;

    public TimeProviderTests()
    {
        _silent.Start();
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddLogging();
        builder.Services.AddSingleton<TimeProvider>(_time);
        builder.Services.AddPinyon(options =>
        {
            options.Name = "a";
            options.MemoryBytes = 64 << 20;
            options.MigratesSlots = false; // the other member never replies, and the clock is stopped
            options.PeerEndpoint = new IPEndPoint(IPAddress.Loopback, Ports.Next());
            options.Members.Add(new Member("a", "127.0.0.1:1"));
            options.Members.Add(new Member("b", _silent.LocalEndpoint.ToString()!));
        });
        _host = builder.Build();
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _host.Dispose();
        _silent.Dispose();
    }

    [Fact]
    public async Task An_unanswered_peer_request_times_out_on_the_registered_clock()
    {
        await _host.StartAsync(Token);
        var node = _host.Services.GetRequiredService<PinyonNode>();
        CacheKey key = Enumerable.Range(0, 1000).Select(i => new CacheKey($"key{i}"))
            .First(key => node.GetOwner(key).Name == "b");
        Task<CacheEntry?> asked = node.GetGroup("default").GetAsync(key, Token).AsTask();
        using Socket connection = await _silent.AcceptSocketAsync(Token);
        await connection.ReceiveAsync(new byte[1], Token);

        _time.Advance(4 * Second);

        // Keep-alive pings use the system clock. If they get no reply, the member is unreachable after 2 s.
        (await Should.ThrowAsync<CacheException>(asked)).Failure.ShouldBe(CacheFailure.TimedOut);
        await _host.StopAsync(Token);
    }

    [Fact]
    public async Task A_silent_peer_connection_times_out_on_the_registered_clock()
    {
        await _host.StartAsync(Token);
        PeerServer server = _host.Services.GetRequiredService<NodeHostedService>().Server!;
        using var client = new TcpClient();
        await client.ConnectAsync(server.EndPoint, Token);
        await Wait.UntilAsync(() => server.Statistics.PendingConnections == 1);

        _time.Advance(6 * Second);

        // On the system clock, the handshake would time out only after 5 s.
        (await client.Client.ReceiveAsync(new byte[1], Token).AsTask().WaitAsync(4 * Second, Token)).ShouldBe(0);
        await _host.StopAsync(Token);
    }

    private sealed class VirtualFakeTime : FakeTimeProvider, IVirtualTime;
}
