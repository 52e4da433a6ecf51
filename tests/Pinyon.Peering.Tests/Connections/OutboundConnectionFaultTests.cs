using System.Net;
using System.Net.Sockets;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Connections.Sockets;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit.Processes;

namespace Pinyon.Peering.Tests.Connections;

/// <summary>Tests the client end of a peer connection with owners that reply incorrectly, late or never.</summary>
/// <remarks>Keep-alive pings are tested in <see cref="PeerConnectionVirtualTimeTests"/>.</remarks>
public sealed class OutboundConnectionFaultTests : IDisposable
{
    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);
    private static readonly PeerReply Reply = new(1, 2, [new PeerResult(PeerStatus.Found, "v"u8.ToArray())]);

    private readonly TcpListener _owner = new(IPAddress.Loopback, Ports.Next());
    private Peer _connection;
    private volatile bool _hasThreads = true;

    public OutboundConnectionFaultTests()
    {
        _owner.Start();
        _connection = Connect(new PeerConnectionOptions { Time = new ManualTimeProvider() });
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _connection.Dispose();
        _owner.Dispose();
    }

    [Fact]
    public async Task Out_of_order_replies_are_matched_to_their_requests()
    {
        Task<PeerReply> first = SendAsync();
        using RawPeerConnection owner = await RawPeerConnection.AcceptAsync(_owner);
        uint one = await owner.ReadCallAsync();
        Task<PeerReply> second = SendAsync();
        uint two = await owner.ReadCallAsync();

        await owner.ReplyAsync(two, Reply with { RingChecksum = 22 });
        await owner.ReplyAsync(one, Reply with { RingChecksum = 11 });

        (await first.WaitAsync(LongTimeout, Token)).RingChecksum.ShouldBe(11UL);
        (await second.WaitAsync(LongTimeout, Token)).RingChecksum.ShouldBe(22UL);
    }

    [Fact]
    public async Task An_unsolicited_or_duplicate_reply_is_ignored()
    {
        Task<PeerReply> asked = SendAsync();
        using RawPeerConnection owner = await RawPeerConnection.AcceptAsync(_owner);
        uint call = await owner.ReadCallAsync();

        await owner.ReplyAsync(call + 1, Reply);
        await owner.ReplyAsync(call, Reply);
        await owner.ReplyAsync(call, Reply);

        (await asked.WaitAsync(LongTimeout, Token)).RingChecksum.ShouldBe(1UL);
        Task<PeerReply> next = SendAsync();
        await owner.ReplyAsync(await owner.ReadCallAsync(), Reply);
        await next.WaitAsync(LongTimeout, Token);
    }

    [Theory]
    [InlineData(RejectionCode.Unsupported, PeerFailure.InvalidMessage, false)]
    [InlineData(RejectionCode.Invalid, PeerFailure.InvalidMessage, false)]
    [InlineData(RejectionCode.Failed, PeerFailure.InvalidMessage, false)]
    [InlineData((RejectionCode)200, PeerFailure.InvalidMessage, false)]
    [InlineData(RejectionCode.Busy, PeerFailure.Busy, false)]
    [InlineData(RejectionCode.TooLarge, PeerFailure.TooLarge, false)]
    [InlineData(RejectionCode.ReplyLost, PeerFailure.Busy, true)]
    internal async Task A_rejection_fails_the_request_with_the_matching_failure_and_the_reason(
        RejectionCode refusal, PeerFailure failure, bool wasOfReply)
    {
        Task<PeerReply> asked = SendAsync();
        using RawPeerConnection owner = await RawPeerConnection.AcceptAsync(_owner);

        await owner.SendAsync(RawPeerConnection.Frame(
            await owner.ReadCallAsync(), FrameType.Rejection, [(byte)refusal, .. "the reason"u8]));

        PeerException told = await Should.ThrowAsync<PeerException>(asked.WaitAsync(LongTimeout, Token));
        told.Failure.ShouldBe(failure);
        told.Message.ShouldEndWith("the reason");
        told.WasNeverSent.ShouldBeFalse();
        told.IsReplyFailure.ShouldBe(wasOfReply);
    }

    [Fact]
    public async Task A_reply_of_an_unknown_type_fails_only_its_own_request()
    {
        Task<PeerReply> asked = SendAsync();
        using RawPeerConnection owner = await RawPeerConnection.AcceptAsync(_owner);

        await owner.SendAsync(RawPeerConnection.Frame(await owner.ReadCallAsync(), (FrameType)250));

        (await Should.ThrowAsync<PeerException>(asked.WaitAsync(LongTimeout, Token))).Failure
            .ShouldBe(PeerFailure.InvalidMessage);
        Task<PeerReply> next = SendAsync();
        await owner.ReplyAsync(await owner.ReadCallAsync(), Reply);
        await next.WaitAsync(LongTimeout, Token);
    }

    [Theory]
    [InlineData(ProtocolVersions.Previous, false)]
    [InlineData(ProtocolVersions.Current + 1, true)]
    public async Task A_sender_learns_from_the_hello_whether_its_peer_understands_the_current_version(
        int newest, bool understands)
    {
        ((IPeer)_connection).Understands(ProtocolVersions.Previous).ShouldBeTrue();
        ((IPeer)_connection).Understands(ProtocolVersions.Current).ShouldBeFalse();
        Task<PeerReply> asked = SendAsync();
        var hello = new HelloMessage(PeerHello.Unknown with { MinVersion = newest - 1, MaxVersion = newest });
        using RawPeerConnection owner = await RawPeerConnection.AcceptAsync(_owner, hello);
        await owner.ReplyAsync(await owner.ReadCallAsync(), Reply);
        await asked.WaitAsync(LongTimeout, Token);

        ((IPeer)_connection).Understands(ProtocolVersions.Current).ShouldBe(understands);
        ((IPeer)_connection).Understands(ProtocolVersions.Current + 1).ShouldBeFalse();
    }

    [Fact]
    public async Task A_protocol_version_mismatch_fails_the_request_unsent_and_names_the_versions()
    {
        PeerHello older = PeerHello.Unknown with { MinVersion = 0, MaxVersion = 0 };
        Task<PeerReply> asked = SendAsync();
        using RawPeerConnection owner = await RawPeerConnection.AcceptAsync(_owner, new HelloMessage(older));

        PeerException told = await Should.ThrowAsync<PeerException>(asked.WaitAsync(LongTimeout, Token));

        told.Failure.ShouldBe(PeerFailure.Unreachable);
        told.Message.ShouldEndWith("speaks protocol 0, not protocol 4 to 5");
        told.WasNeverSent.ShouldBeTrue();
        await owner.WaitForCloseAsync();
    }

    [Fact]
    public async Task The_error_includes_the_reason_why_a_member_refused_the_connection()
    {
        Task<PeerReply> asked = SendAsync();
        using RawPeerConnection owner =
            await RawPeerConnection.AcceptAsync(_owner, new HelloMessage(PeerHello.Unknown, "Not today."));

        PeerException told = await Should.ThrowAsync<PeerException>(asked.WaitAsync(LongTimeout, Token));

        told.Message.ShouldEndWith("it refused the connection: Not today.");
        told.WasNeverSent.ShouldBeTrue();
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_request_fails_unsent_if_the_member_never_sends_its_hello()
    {
        _connection.Dispose();
        _connection = Connect(new PeerConnectionOptions { KeepAliveTimeout = TimeSpan.FromMilliseconds(300) });
        Task<PeerReply> asked = SendAsync();
        using Socket owner = await _owner.AcceptSocketAsync(Token);

        PeerException told = await Should.ThrowAsync<PeerException>(asked.WaitAsync(LongTimeout, Token));

        told.Failure.ShouldBe(PeerFailure.Unreachable);
        told.Message.ShouldContain("hello");
        told.WasNeverSent.ShouldBeTrue();
    }

    [Fact]
    public async Task Cancelling_a_load_sends_a_cancel_frame_to_the_owner()
    {
        using var leaving = new CancellationTokenSource();
        PeerRequest load = PeerRequests.Get("k"u8) with { Operation = PeerOperation.Load };
        Task<PeerReply> asked = _connection.SendAsync(load, LongTimeout, leaving.Token).AsTask();
        using RawPeerConnection owner = await RawPeerConnection.AcceptAsync(_owner);
        uint call = await owner.ReadCallAsync();

        await leaving.CancelAsync();

        (await owner.ReadAsync()).Frame.ShouldBe(new FrameHeader(0, call, FrameType.Cancel));
        await Should.ThrowAsync<OperationCanceledException>(asked);
    }

    [Fact]
    public async Task A_malformed_reply_fails_only_its_own_request()
    {
        Task<PeerReply> first = SendAsync();
        using RawPeerConnection owner = await RawPeerConnection.AcceptAsync(_owner);
        uint one = await owner.ReadCallAsync();
        Task<PeerReply> second = SendAsync();
        uint two = await owner.ReadCallAsync();

        await owner.SendAsync(RawPeerConnection.Frame(one, FrameType.Reply, 0xff, 0xff, 0xff));
        await owner.ReplyAsync(two, Reply with { Results = [] });
        Task<PeerReply> third = SendAsync();
        await owner.ReplyAsync(await owner.ReadCallAsync(), Reply);

        await third.WaitAsync(LongTimeout, Token);
        (await Should.ThrowAsync<PeerException>(first)).Failure.ShouldBe(PeerFailure.InvalidMessage);
        (await Should.ThrowAsync<PeerException>(second)).Message.ShouldContain("0 results for 1 items");
    }

    [Fact]
    public async Task A_member_that_answers_in_HTTP_is_treated_as_unreachable()
    {
        Task<PeerReply> asked = SendAsync();
        using var owner = new RawPeerConnection(await _owner.AcceptSocketAsync(Token));
        await owner.ReadHelloAsync();

        await owner.SendAsync("HTTP/1.1 400 Bad Request\r\n\r\n"u8.ToArray());

        (await Should.ThrowAsync<PeerException>(asked.WaitAsync(LongTimeout, Token))).Failure
            .ShouldBe(PeerFailure.Unreachable);
    }

    [Fact]
    public async Task An_oversized_frame_closes_the_connection_and_the_next_request_reconnects()
    {
        Task<PeerReply> asked = SendAsync();
        using RawPeerConnection owner = await RawPeerConnection.AcceptAsync(_owner);
        byte[] header = new byte[FrameHeader.HeaderLength];
        new FrameHeader(uint.MaxValue, await owner.ReadCallAsync(), FrameType.Reply).Write(header);
        await owner.SendAsync(header);

        (await Should.ThrowAsync<PeerException>(asked.WaitAsync(LongTimeout, Token))).Failure
            .ShouldBe(PeerFailure.InvalidMessage);

        await SendOnNextConnectionAsync();
    }

    [Fact]
    public async Task A_reply_that_arrives_before_the_connection_breaks_is_delivered()
    {
        Task<PeerReply> asked = SendAsync();
        using RawPeerConnection owner = await RawPeerConnection.AcceptAsync(_owner);
        uint call = await owner.ReadCallAsync();
        byte[] header = new byte[FrameHeader.HeaderLength];
        new FrameHeader(uint.MaxValue, 1, FrameType.Reply).Write(header);

        await owner.SendAsync([.. RawPeerConnection.Frame(call, Reply), .. header]);

        (await asked.WaitAsync(LongTimeout, Token)).RingChecksum.ShouldBe(1UL);
        await SendOnNextConnectionAsync();
    }

    [Fact]
    public async Task A_request_fails_as_possibly_received_if_the_owner_disconnects()
    {
        Task<PeerReply> asked = SendAsync();
        using (RawPeerConnection owner = await RawPeerConnection.AcceptAsync(_owner))
        {
            await owner.ReadCallAsync();
        }

        PeerException told = await Should.ThrowAsync<PeerException>(asked.WaitAsync(LongTimeout, Token));
        told.Failure.ShouldBe(PeerFailure.Unreachable);
        told.WasNeverSent.ShouldBeFalse();
        await SendOnNextConnectionAsync();
    }

    [Fact]
    public async Task A_request_fails_unsent_as_unreachable_if_nothing_is_listening()
    {
        _owner.Stop();

        PeerException told = await Should.ThrowAsync<PeerException>(SendAsync().WaitAsync(LongTimeout, Token));

        told.Failure.ShouldBe(PeerFailure.Unreachable);
        told.WasNeverSent.ShouldBeTrue();
        told.Message.ShouldStartWith("node1 (127.0.0.1:");
        told.Message.ShouldContain("is unreachable");
    }

    [Fact]
    public async Task A_request_fails_unsent_if_no_thread_is_available_and_the_next_reconnects()
    {
        _hasThreads = false;

        PeerException told = await Should.ThrowAsync<PeerException>(SendAsync);

        told.WasNeverSent.ShouldBeTrue();
        _hasThreads = true;
        await SendOnNextConnectionAsync();
    }

    [Fact]
    public async Task A_caller_that_blocks_after_its_reply_does_not_delay_other_replies()
    {
        Task<PeerReply> other = SendAsync();
        using RawPeerConnection owner = await RawPeerConnection.AcceptAsync(_owner);
        uint otherId = await owner.ReadCallAsync();
        Task<bool> blocking = SendAsync().ContinueWith(
            _ => SpinWait.SpinUntil(() => other.IsCompleted, LongTimeout),
            Token,
            TaskContinuationOptions.ExecuteSynchronously,
            TaskScheduler.Default);

        await owner.ReplyAsync(await owner.ReadCallAsync(), Reply);
        await owner.ReplyAsync(otherId, Reply);

        (await blocking).ShouldBeTrue();
    }

    [Fact]
    public async Task Requests_to_an_owner_that_never_reads_fail_as_busy_instead_of_piling_up()
    {
        Task<PeerReply> first = SendAsync();
        using RawPeerConnection owner = await RawPeerConnection.AcceptAsync(_owner);
        using Peer connection = Connect(new PeerConnectionOptions { Time = new ManualTimeProvider() });
        PeerRequest large = PeerRequests.Set("k"u8, new byte[60 << 10]);

        var asked = new List<Task<PeerReply>>();
        while (asked.Count < 10_000 && !asked.Exists(static task => task.IsFaulted))
        {
            asked.Add(connection.SendAsync(large, LongTimeout, Token).AsTask());
        }

        PeerException told = await Should.ThrowAsync<PeerException>(asked.Find(static task => task.IsFaulted)!);
        told.Failure.ShouldBe(PeerFailure.Busy);
        connection.Dispose();
        foreach (Task<PeerReply> task in asked)
        {
            await Should.ThrowAsync<PeerException>(task);
        }

        _connection.Dispose();
        await Should.ThrowAsync<PeerException>(first);
    }

    private Peer Connect(PeerConnectionOptions options)
    {
        var member = new Member("node1", $"127.0.0.1:{((IPEndPoint)_owner.LocalEndpoint).Port}");
        Action<OutboundConnection> carry = connection =>
            new OutboundConnectionDriver(connection, member, options) { StartThread = StartThread }.Start();
        return new Peer(member, options, carry, observer: null, onDisposed: static _ => { });
    }

    private void StartThread(ThreadStart run)
    {
        if (!_hasThreads) throw new IOException("There is no other thread.");
        new Thread(run).Start();
    }

    private async Task SendOnNextConnectionAsync()
    {
        Task<PeerReply> asked = SendAsync();
        using RawPeerConnection owner = await RawPeerConnection.AcceptAsync(_owner);
        await owner.ReplyAsync(await owner.ReadCallAsync(), Reply);
        await asked.WaitAsync(LongTimeout, Token);
    }

    private Task<PeerReply> SendAsync() =>
        _connection.SendAsync(PeerRequests.Set("k"u8, [1]), LongTimeout, Token).AsTask();
}
