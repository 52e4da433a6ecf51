using System.Net.Sockets;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Serving;
using Pinyon.Peering.Tests.Hosting;

namespace Pinyon.Peering.Tests.Connections;

/// <summary>Checks that neither requests that wait at the server nor slow readers delay other requests.</summary>
public sealed class LanePlacesTests : IAsyncLifetime
{
    private static readonly PeerRequest Load = PeerRequests.Get("k"u8) with { Operation = PeerOperation.Load };
    private static readonly PeerRequest Revoke = PeerRequests.Get("k"u8) with { Operation = PeerOperation.Invalidate };

    private readonly WaitingLoads _handler = new();
    private GrpcHost _host = null!;
    private RawLane _client = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _host = await GrpcHost.StartAsync(_handler);
        _client = await ConnectAsync();
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task Loads_InAllTheirPlaces_RefuseTheNextLoadAndNoRevocation()
    {
        byte[] loads = [.. Numbers(PeerRequestLimiter.MaxLoads).SelectMany(call => RawLane.Frame(call, Load))];

        await _client.SendAsync(loads, RawLane.Frame(100_000, Load), RawLane.Frame(100_001, Revoke));

        (FrameHeader frame, byte[] words) = await _client.ReadAsync();
        (frame.RequestId, frame.Type, words[0]).ShouldBe((100_000U, FrameType.Rejection, (byte)RejectionCode.Busy));
        await _client.ReadReplyAsync(100_001);
        _handler.Waiting.ShouldBe(PeerRequestLimiter.MaxLoads);
    }

    [Fact]
    public async Task Load_WhoseCallerLeft_EndsAndFreesItsPlace()
    {
        byte[] loads = [.. Numbers(PeerRequestLimiter.MaxLoads).SelectMany(call => RawLane.Frame(call, Load))];
        await _client.SendAsync(loads, RawLane.Frame(0, FrameType.Ping));
        await _client.ReadAsync();

        await _client.SendAsync(RawLane.Frame(7, FrameType.Cancel));

        await EventuallyAsync(() => _handler.Waiting == PeerRequestLimiter.MaxLoads - 1);
        uint call = 100_000;
        do
        {
            // The permit is released shortly after the handler completes.
            await _client.SendAsync(RawLane.Frame(++call, Load), RawLane.Frame(0, FrameType.Ping));
        }
        while ((await _client.ReadAsync()).Frame.Type is FrameType.Rejection
            && (await _client.ReadAsync()).Frame.Type is FrameType.Pong);
        _handler.Waiting.ShouldBe(PeerRequestLimiter.MaxLoads);
        _host.Complaints.ShouldBeEmpty();
    }

    [Fact]
    public async Task Client_ThatLeaves_EndsItsLoads()
    {
        await _client.SendAsync(RawLane.Frame(1, Load), RawLane.Frame(2, Load), RawLane.Frame(0, FrameType.Ping));
        await _client.ReadAsync();
        _handler.Waiting.ShouldBe(2);

        _client.Dispose();

        await EventuallyAsync(() => _handler.Waiting == 0);
    }

    [Fact]
    public async Task Client_ThatIsSlowToRead_HasAnAnswerToEverythingAndDelaysNoOther()
    {
        const int Count = 2_000;
        _handler.Padding = 60 << 10;
        byte[] gets = [.. Numbers(Count).SelectMany(call => RawLane.Frame(call, PeerRequests.Get("k"u8)))];

        // The replies fill the kernel buffers on both sides and the server's own limit long before all 120 MB are
        // written.
        await _client.SendAsync(gets, RawLane.Frame(Count, Revoke));
        using RawLane other = await ConnectAsync();
        await other.SendAsync(RawLane.Frame(1, Revoke));
        await other.ReadAsync();
        await EventuallyAsync(() => _handler.Answered == Count + 2);

        Dictionary<FrameType, int> answers = [];
        for (int read = 0; read < Count; read++)
        {
            FrameType kind = (await _client.ReadAsync()).Frame.Type;
            answers[kind] = answers.GetValueOrDefault(kind) + 1;
        }

        answers.Keys.ShouldBe([FrameType.Reply, FrameType.DeferredReply, FrameType.Rejection], ignoreOrder: true);
        answers[FrameType.DeferredReply].ShouldBe(DeferredReplyStore.MaxCount);
    }

    [Fact]
    public async Task Client_ThatReadsNothing_IsClosedBeforeMemoryGrows()
    {
        byte[] pings = [.. Numbers(10_000).SelectMany(call => RawLane.Frame(call, FrameType.Ping))];

        async Task FloodAsync()
        {
            while (true) await _client.SendAsync(pings);
        }

        await Should.ThrowAsync<SocketException>(FloodAsync().WaitAsync(TimeSpan.FromMinutes(1), Token));

        _host.Complaints.ShouldContain(line => line.Contains("does not read its replies"));
    }

    [Fact]
    public async Task Clients_WithFramesThatComeInPart_LoseThoseThatHoldMost()
    {
        byte[] part = RawLane.Frame(1, FrameType.Request, new byte[FrameHeader.MaxMessageLength])[..^1];
        const int Count = 3 * (int)(ConnectionMemoryLimiter.MaxBytes / FrameHeader.MaxMessageLength);
        List<RawLane> hoarders = [];
        try
        {
            for (int i = 0; i < Count; i++)
            {
                hoarders.Add(await ConnectAsync());
                await hoarders[^1].SendAsync(part);
            }

            await EventuallyAsync(() => _host.Complaints.Any(line => line.Contains("total buffer limit")));
            await _client.SendAsync(RawLane.Frame(1, Revoke));
            await _client.ReadReplyAsync(1);
        }
        finally
        {
            hoarders.ForEach(static lane => lane.Dispose());
        }
    }

    private static IEnumerable<uint> Numbers(int count) => Enumerable.Range(0, count).Select(static i => (uint)i);

    private static async Task EventuallyAsync(Func<bool> holds)
    {
        while (!holds())
        {
            Token.ThrowIfCancellationRequested();
            await Task.Yield();
        }
    }

    private async Task<RawLane> ConnectAsync()
    {
        RawLane lane = await RawLane.ConnectAsync(_host.Address, new HelloMessage(PeerHello.Unknown));
        await lane.ReadHelloAsync();
        return lane;
    }
}
