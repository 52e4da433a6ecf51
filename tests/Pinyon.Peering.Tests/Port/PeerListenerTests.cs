using System.Net;
using System.Net.Sockets;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Tests.Connections;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Peering.Tests.Identity;
using Pinyon.Testing.InProcess;

namespace Pinyon.Peering.Tests.Port;

/// <summary>Tests the peer port while unauthenticated connections try to use up all of its permits.</summary>
public sealed class PeerListenerTests
{
    private const int UnauthenticatedCount = 1_200;

    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false, "")]
    [InlineData(false, "p")]
    [InlineData(false, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")]
    [InlineData(true, "")]
    [InlineData(true, "\x16\x03\x01\x02")]
    [Trait("Tier", "integration")]
    public async Task Idle_unauthenticated_connections_do_not_lock_out_a_member(bool isEncrypted, string said)
    {
        PeerIdentity? owner = isEncrypted ? MemberFiles.WithSecret("node1", MemberFiles.Secret) : null;
        PeerIdentity? asker = isEncrypted ? MemberFiles.WithSecret("node2", MemberFiles.Secret) : null;
        var time = new ManualTimeProvider(); // the unauthenticated connections never time out
        await using PeerHost host = await PeerHost.StartAsync(
            new RecordingPeerHandler(), TestPeering.Untimed with { Identity = owner, TimeProvider = time });
        List<Socket> unauthenticated = [];
        try
        {
            for (int i = 0; i < UnauthenticatedCount; i++) unauthenticated.Add(await ConnectAsync(host, said));

            foreach (int length in new[] { 10, 100_000 }) await SendAsync(host, asker, length);
        }
        finally
        {
            unauthenticated.ForEach(static outsider => outsider.Dispose());
        }
    }

    [Theory]
    [InlineData("")]
    [InlineData("pinyon peer \x1\0\x7F\0\x1E\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\x6\0pinyon")]
    public async Task A_connection_beyond_the_limit_closes_the_oldest_connection(string said)
    {
        await using PeerHost host = await PeerHost.StartAsync(
            new RecordingPeerHandler(), TestPeering.Untimed with { MaxConnections = 3 });
        using var first = new RawPeerConnection(await ConnectAsync(host, said));
        // waits until it holds a permit
        if (said.Length > 0) await first.Socket.ReceiveAsync(new byte[1], SocketFlags.Peek, Token);
        List<Socket> others = [];
        for (int i = 0; i < 3; i++) others.Add(await ConnectAsync(host, said));

        byte[] answer = new byte[1000];
        while (await ReceiveAsync(first.Socket, answer) > 0)
        {
        }

        host.Port.Closed.ShouldBe(1);
        others.ForEach(static other => other.Dispose());
    }

    [Fact]
    public async Task Running_out_of_memory_closes_one_connection_and_the_next_is_served()
    {
        var time = new FailingTime();
        await using PeerHost host = await PeerHost.StartAsync(
            new RecordingPeerHandler(), TestPeering.Untimed with { TimeProvider = time });
        byte[] hello = new HelloMessage(PeerHello.Unknown).ToBytes();

        time.FailsNext = true;
        using RawPeerConnection first = await RawPeerConnection.ConnectAsync(host.Address);
        await first.SendAsync(hello);
        await first.WaitForCloseAsync();
        using RawPeerConnection second = await RawPeerConnection.ConnectAsync(host.Address);
        await second.SendAsync(hello);

        (await second.ReadHelloAsync()).RejectionReason.ShouldBeEmpty();
        host.Warnings.Single().ShouldContain("There is no memory for a timer");
    }

    private static async Task<Socket> ConnectAsync(PeerHost host, string said)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, host.Address.Port, Token);
        if (said.Length > 0) await socket.SendAsync(said.Select(letter => (byte)letter).ToArray(), Token);
        return socket;
    }

    /// <summary>Returns the number of bytes received, or 0 if the connection was closed or reset.</summary>
    private static async Task<int> ReceiveAsync(Socket socket, byte[] bytes)
    {
        try
        {
            return await socket.ReceiveAsync(bytes, Token);
        }
        catch (SocketException)
        {
            return 0;
        }
    }

    private static async Task SendAsync(PeerHost host, PeerIdentity? identity, int length)
    {
        using var transport = new PeerTransport(TestPeering.Untimed with { Identity = identity });
        using IPeer peer = ((IPeerTransport)transport).Connect(new Member("node1", host.Address.Authority));
        PeerReply reply = await peer.SendAsync(PeerRequests.Set("k"u8, new byte[length]), LongTimeout, Token)
            .AsTask().WaitAsync(LongTimeout, Token);
        reply.Results.Single().Status.ShouldBe(PeerStatus.Found);
    }

    /// <summary>
    /// Throws an out-of-memory error once when a timer is created. Starting a connection's thread can fail in the same
    /// way.
    /// </summary>
    private sealed class FailingTime : TimeProvider
    {
        private volatile bool _failsNext;

        public bool FailsNext
        {
            set => _failsNext = value;
        }

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            if (!_failsNext) return base.CreateTimer(callback, state, dueTime, period);
            _failsNext = false;
            throw new IOException("There is no memory for a timer.");
        }
    }
}
