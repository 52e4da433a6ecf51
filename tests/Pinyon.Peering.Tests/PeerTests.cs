using System.Net;
using System.Net.Sockets;
using Pinyon.Messages;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Tests.Connections;
using Pinyon.Peering.Tests.Hosting;

namespace Pinyon.Peering.Tests;

/// <summary>Tests which requests use the peer connection and which use the bulk connection.</summary>
public sealed class PeerTests : IDisposable
{
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);

    private readonly TcpListener _owner = new(IPAddress.Loopback, 0);
    private readonly PeerTransport _transport = new(new PeeringOptions());
    private readonly IPeer _peer;

    public PeerTests()
    {
        _owner.Start();
        int port = ((IPEndPoint)_owner.LocalEndpoint).Port;
        _peer = ((IPeerTransport)_transport).Connect(new Member("node1", $"127.0.0.1:{port}"));
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _transport.Dispose();
        _owner.Dispose();
    }

    [Fact]
    public async Task Send_EverySmallRequest_GoesByPeerConnection()
    {
        PeerItem set = new("k", new byte[60_000]);
        PeerHeader header = PeerRequests.Header with { IsRedirected = true };
        PeerRequest[] requests =
        [
            PeerRequests.Get("k"u8) with { Operation = PeerOperation.Load },
            PeerRequests.Get([1], [2]),
            PeerRequests.Get("k"u8) with { Header = header },
            PeerRequests.Get("k"u8) with { Operation = PeerOperation.Set, Items = [set] },
            PeerRequests.Get("k"u8) with { Operation = PeerOperation.RemoveTag },
            PeerRequests.Get("k"u8) with { Operation = PeerOperation.Explain },
            new(PeerOperation.Update, "g", header, [new("k") { Update = new PeerUpdate(PeerUpdateKind.GetAndSet) }]),
            new(PeerOperation.Clear, "g", header, [new PeerItem(default)]),
        ];
        Task<PeerReply>[] asked = [.. requests.Select(SendAsync)];

        using RawPeerConnection peerConnection = await RawPeerConnection.AcceptAsync(_owner);
        List<PeerOperation> arrived = [];
        foreach (PeerRequest _ in requests)
        {
            (FrameHeader frame, byte[] message) = await peerConnection.ReadAsync();
            RequestCodec.Read(message, out PeerRequest? request).ShouldBe(ProtocolError.None);
            arrived.Add(request!.Operation);
            PeerResult[] results = [.. request.Items.Select(_ => new PeerResult(PeerStatus.NoSuchGroup))];
            await peerConnection.ReplyAsync(frame.RequestId, new PeerReply(1, 2, results));
        }

        arrived.ShouldBe(requests.Select(request => request.Operation));
        await Task.WhenAll(asked).WaitAsync(LongTimeout, Token);
    }

    [Theory]
    [InlineData(1, 70_000)]
    [InlineData(5_000, 0)]
    public async Task Send_LargeRequest_GoesInBulk(int count, int length)
    {
        PeerItem[] items = [.. Enumerable.Range(0, count).Select(i => new PeerItem($"k{i}", new byte[length]))];
        Task<PeerReply> asked =
            SendAsync(PeerRequests.Get("k"u8) with { Operation = PeerOperation.Set, Items = items });

        using RawPeerConnection peerConnection = await RawPeerConnection.AcceptAsync(_owner);
        (await peerConnection.ReadAsync()).Frame.Type.ShouldBe(FrameType.PoolCheck);
        await peerConnection.SendAsync(RawPeerConnection.Frame(0, FrameType.PoolStatus, 1));

        using Socket connection = await _owner.AcceptSocketAsync(Token);
        byte[] first = new byte[1];
        await connection.ReceiveAsync(first, Token);

        first.ShouldBe("b"u8.ToArray());
        DisposeWithoutThreads();
        (await Should.ThrowAsync<PeerException>(asked)).Failure.ShouldBe(PeerFailure.Unreachable);
    }

    /// <summary>Disposes the peer in a context that never runs posted work, to simulate a busy machine.</summary>
    private void DisposeWithoutThreads()
    {
        SynchronizationContext? before = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(new IdleContext());
        _peer.Dispose();
        SynchronizationContext.SetSynchronizationContext(before);
    }

    private Task<PeerReply> SendAsync(PeerRequest request) => _peer.SendAsync(request, LongTimeout, Token).AsTask();

    private sealed class IdleContext : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state)
        {
        }
    }
}
