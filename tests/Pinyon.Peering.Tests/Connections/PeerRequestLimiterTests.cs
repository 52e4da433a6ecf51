using System.Net.Sockets;
using Pinyon.Configuration;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Connections;

/// <summary>Checks that neither requests that wait at the server nor slow readers delay other requests.</summary>
public sealed class PeerRequestLimiterTests : IAsyncLifetime
{
    private static readonly PeerRequest Load = PeerRequests.Get("k"u8) with { Operation = PeerOperation.Load };
    private static readonly PeerRequest Revoke = PeerRequests.Get("k"u8) with { Operation = PeerOperation.Invalidate };

    private readonly WaitingLoadsHandler _handler = new();
    private PeerHost _host = null!;
    private RawPeerConnection _client = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _host = await PeerHost.StartAsync(_handler);
        _client = await ConnectAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _host.DisposeAsync();
    }

    [Fact]
    public void Writes_that_exhaust_the_byte_limit_do_not_block_invalidations()
    {
        var limiter = new PeerRequestLimiter(maxBytes: 100_000, new PeerRequestLimiter.Totals());
        limiter.Acquire(PeerOperation.Set, 60_000);
        limiter.Acquire(PeerOperation.Set, 60_000);

        limiter.HasPermit(PeerOperation.Set).ShouldBeFalse();
        limiter.HasPermit(PeerOperation.Invalidate).ShouldBeTrue();
        limiter.Release(PeerOperation.Set, 60_000);
        limiter.HasPermit(PeerOperation.Set).ShouldBeTrue();
    }

    [Fact]
    public void The_byte_limit_covers_all_connections_but_leaves_each_a_little()
    {
        const int MaxBytes = 8 << 20;
        const int RequestBytes = 60_000;
        var totals = new PeerRequestLimiter.Totals();
        PeerRequestLimiter[] connections = [.. Numbers(20).Select(_ => new PeerRequestLimiter(MaxBytes, totals))];
        long admittedBytes = 0;

        foreach (PeerRequestLimiter connection in connections)
        {
            connection.HasPermit(PeerOperation.Set).ShouldBeTrue();
            for (; connection.HasPermit(PeerOperation.Set); admittedBytes += RequestBytes)
            {
                connection.Acquire(PeerOperation.Set, RequestBytes);
            }

            connection.HasPermit(PeerOperation.Load).ShouldBeTrue();
        }

        admittedBytes.ShouldBeLessThan(MaxBytes + (20 * (PeerRequestLimiter.GuaranteedBytes + RequestBytes)));
    }

    [Fact]
    public async Task At_the_load_limit_new_loads_are_rejected_but_invalidations_are_served()
    {
        byte[] loads =
            [.. Numbers(PeerRequestLimiter.MaxLoads).SelectMany(call => RawPeerConnection.Frame(call, Load))];

        await _client.SendAsync(
            loads, RawPeerConnection.Frame(100_000, Load), RawPeerConnection.Frame(100_001, Revoke));

        (FrameHeader frame, byte[] words) = await _client.ReadAsync();
        (frame.RequestId, frame.Type, words[0]).ShouldBe((100_000U, FrameType.Rejection, (byte)RejectionCode.Busy));
        await _client.ReadReplyAsync(100_001);
        _handler.Waiting.ShouldBe(PeerRequestLimiter.MaxLoads);
    }

    [Fact]
    public async Task Cancelling_a_load_stops_its_handler_and_releases_its_permit()
    {
        byte[] loads =
            [.. Numbers(PeerRequestLimiter.MaxLoads).SelectMany(call => RawPeerConnection.Frame(call, Load))];
        await _client.SendAsync(loads, RawPeerConnection.Frame(0, FrameType.Ping));
        await _client.ReadAsync();

        await _client.SendAsync(RawPeerConnection.Frame(7, FrameType.Cancel));

        await Wait.UntilAsync(() => _handler.Waiting == PeerRequestLimiter.MaxLoads - 1);
        uint call = 100_000;
        do
        {
            // The permit is released shortly after the handler completes.
            await _client.SendAsync(RawPeerConnection.Frame(++call, Load), RawPeerConnection.Frame(0, FrameType.Ping));
        }
        while ((await _client.ReadAsync()).Frame.Type is FrameType.Rejection
            && (await _client.ReadAsync()).Frame.Type is FrameType.Pong);
        _handler.Waiting.ShouldBe(PeerRequestLimiter.MaxLoads);
        _host.Warnings.ShouldBeEmpty();
    }

    [Fact]
    public async Task The_loads_of_a_client_are_cancelled_when_it_disconnects()
    {
        await _client.SendAsync(RawPeerConnection.Frame(1, Load), RawPeerConnection.Frame(2, Load),
            RawPeerConnection.Frame(0, FrameType.Ping));
        await _client.ReadAsync();
        _handler.Waiting.ShouldBe(2);

        _client.Dispose();

        await Wait.UntilAsync(() => _handler.Waiting == 0);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_slow_reader_gets_every_reply_and_delays_no_other_client()
    {
        const int Count = 2_000;
        _handler.Padding = 60 << 10;
        byte[] gets = [.. Numbers(Count).SelectMany(call => RawPeerConnection.Frame(call, PeerRequests.Get("k"u8)))];

        // The replies fill the kernel buffers on both sides and the server's own limit long before all 120 MB are
        // written.
        await _client.SendAsync(gets, RawPeerConnection.Frame(Count, Revoke));
        using RawPeerConnection other = await ConnectAsync();
        await other.SendAsync(RawPeerConnection.Frame(1, Revoke));
        await other.ReadAsync();
        await Wait.UntilAsync(() => _host.Port.BufferedBytes > Responder.MaxUnreadBytes / 2);

        for (int replies = 0; replies <= Count;)
        {
            _host.Port.BufferedBytes.ShouldBeLessThan(3 * Responder.MaxUnreadBytes);
            (FrameHeader frame, _) = await _client.ReadAsync();
            frame.Type.ShouldBeOneOf(FrameType.Reply, FrameType.Ping);
            if (frame.Type is FrameType.Reply) replies++;
            else await _client.SendAsync(RawPeerConnection.Frame(frame.RequestId, FrameType.Pong));
        }
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_client_that_never_reads_is_closed_at_the_write_timeout_or_buffer_limit()
    {
        await using PeerHost host = await PeerHost.StartAsync(new RecordingPeerHandler(), TestPeering.RealTime);
        using RawPeerConnection client =
            await RawPeerConnection.ConnectAsync(host.Address, new HelloMessage(PeerHello.Unknown));
        byte[] pings = [.. Numbers(10_000).SelectMany(call => RawPeerConnection.Frame(call, FrameType.Ping))];

        async Task FloodAsync()
        {
            while (true) await client.SendAsync(pings);
        }

        await Should.ThrowAsync<SocketException>(FloodAsync().WaitAsync(TimeSpan.FromMinutes(1), Token));

        await Wait.UntilAsync(() =>
            host.Warnings.Any(line => line.Contains("does not read") || line.Contains("total buffer limit")));
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Clients_that_hoard_partial_frames_are_closed_while_others_are_served()
    {
        byte[] part = RawPeerConnection.Frame(1, FrameType.Request, new byte[FrameHeader.MaxMessageLength])[..^1];
        const int Count = 3 * (int)(MemoryPlan.MaxPeerBufferBytes / FrameHeader.MaxMessageLength);
        List<RawPeerConnection> hoarders = [];
        try
        {
            for (int i = 0; i < Count; i++)
            {
                hoarders.Add(await ConnectAsync());
                try
                {
                    await hoarders[^1].SendAsync(part);
                }
                catch (SocketException) when (_host.Port.Closed > 0)
                {
                    // The server may close the newest connection while it is still sending.
                }
            }

            await Wait.UntilAsync(() => _host.Warnings.Any(line => line.Contains("total buffer limit")));
            await _client.SendAsync(RawPeerConnection.Frame(1, Revoke));
            await _client.ReadReplyAsync(1);
        }
        finally
        {
            hoarders.ForEach(static connection => connection.Dispose());
        }
    }

    private static IEnumerable<uint> Numbers(int count) => Enumerable.Range(0, count).Select(static i => (uint)i);

    private async Task<RawPeerConnection> ConnectAsync()
    {
        RawPeerConnection connection =
            await RawPeerConnection.ConnectAsync(_host.Address, new HelloMessage(PeerHello.Unknown));
        await connection.ReadHelloAsync();
        return connection;
    }
}
