using System.Text;
using Pinyon.Messages;
using Pinyon.Peering.Connections;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Connections;

/// <summary>
/// Tests the server end of a peer connection with clients that use other versions or send invalid frames.
/// </summary>
public sealed class InboundConnectionTests : IAsyncLifetime
{
    private static readonly HelloMessage Hello = new(PeerHello.Unknown);

    private readonly HeldPeerHandler _handler = new();
    private PeerHost _host = null!;
    private RawPeerConnection _client = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _host = await PeerHost.StartAsync(_handler);
        _client = await RawPeerConnection.ConnectAsync(_host.Address);
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _host.DisposeAsync();
    }

    [Fact]
    public async Task A_request_that_arrives_byte_by_byte_is_answered()
    {
        foreach (byte one in (byte[])[.. Hello.ToBytes(), .. Get(7)])
        {
            await _client.SendAsync([one]);
        }

        await _client.ReadHelloAsync();
        PeerReply reply = await _client.ReadReplyAsync(7);
        reply.Results.Single().Value.ToArray().ShouldBe("k"u8.ToArray());
    }

    [Fact]
    public async Task A_ping_is_answered_at_once_while_a_request_is_waiting()
    {
        _handler.Hold();

        await GreetAsync(Get(1), RawPeerConnection.Frame(2, FrameType.Ping));

        (await _client.ReadAsync()).Frame.ShouldBe(new FrameHeader(0, 2, FrameType.Pong));
        _handler.Release();
        await _client.ReadReplyAsync(1);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task A_client_with_only_an_older_protocol_version_is_refused_with_a_reason()
    {
        await _client.SendAsync(new HelloMessage(PeerHello.Unknown with { MinVersion = 0, MaxVersion = 0 }).ToBytes());

        HelloMessage answer = await _client.ReadHelloAsync();
        answer.RejectionReason.ShouldBe("This node speaks protocol 4 to 5, not protocol 0.");
        answer.Peer.MaxVersion.ShouldBe(ProtocolVersions.Current);
        await _client.WaitForCloseAsync();
    }

    [Fact]
    public async Task A_newer_client_with_a_common_version_and_extra_hello_fields_is_served()
    {
        byte[] newer =
            [.. new HelloMessage(PeerHello.Unknown with { MinVersion = 1, MaxVersion = 9 }).ToBytes(), 1, 2, 3];
        newer[16] += 3;

        await _client.SendAsync(newer, Get(1));

        (await _client.ReadHelloAsync()).RejectionReason.ShouldBeEmpty();
        await _client.ReadReplyAsync(1);
    }

    [Fact]
    public async Task An_unknown_frame_type_is_rejected_and_the_next_request_is_answered()
    {
        await GreetAsync(RawPeerConnection.Frame(1, (FrameType)100, 1, 2, 3), Get(2));

        (FrameHeader frame, byte[] words) = await _client.ReadAsync();
        (frame.RequestId, frame.Type, words[0]).ShouldBe((1U, FrameType.Rejection, (byte)RejectionCode.Unsupported));
        Encoding.UTF8.GetString(words).ShouldContain("100");
        await _client.ReadReplyAsync(2);
    }

    [Fact]
    public async Task A_malformed_request_is_rejected_and_the_next_request_is_answered()
    {
        await GreetAsync(RawPeerConnection.Frame(1, FrameType.Request, 0xff, 0xff), Get(2));

        (FrameHeader frame, byte[] words) = await _client.ReadAsync();
        (frame.RequestId, frame.Type, words[0]).ShouldBe((1U, FrameType.Rejection, (byte)RejectionCode.Invalid));
        await _client.ReadReplyAsync(2);
    }

    [Fact]
    public async Task A_handler_exception_fails_the_request_and_is_logged()
    {
        _handler.FailsNext = true;

        await GreetAsync(Get(1), Get(2));

        (FrameHeader frame, byte[] words) = await _client.ReadAsync();
        (frame.RequestId, frame.Type, words[0]).ShouldBe((1U, FrameType.Rejection, (byte)RejectionCode.Failed));
        Encoding.UTF8.GetString(words).ShouldNotContain("secret");
        await _client.ReadReplyAsync(2);
        await Wait.UntilAsync(() => _host.Warnings.Any(line => line.Contains("secret")));
    }

    [Fact]
    public async Task A_write_with_an_unknown_outcome_tells_its_sender_why_and_is_no_fault_of_the_handler()
    {
        _handler.Failure = new CacheException(CacheFailure.OutcomeUnknown, "The owner was paused.");
        _handler.FailsNext = true;

        await GreetAsync(Get(1));

        (FrameHeader frame, byte[] words) = await _client.ReadAsync();
        (frame.Type, words[0]).ShouldBe((FrameType.Rejection, (byte)RejectionCode.Failed));
        Encoding.UTF8.GetString(words).ShouldEndWith("The owner was paused.");
        await Wait.UntilAsync(() => _host.Warnings.Any(line => line.Contains("The owner was paused.")));
        _host.Warnings.ShouldHaveSingleItem().ShouldNotContain(nameof(CacheException));
    }

    [Fact]
    public async Task A_load_with_a_duplicate_request_ID_closes_the_connection()
    {
        _handler.Hold();
        byte[] load = RawPeerConnection.Frame(7, PeerRequests.Get("k"u8) with { Operation = PeerOperation.Load });

        await GreetAsync(load, load);

        await _client.WaitForCloseAsync().WaitAsync(TimeSpan.FromSeconds(30), Token);
        _handler.Release();
    }

    [Theory]
    [InlineData("pinyon what\n..", false)]
    [InlineData("\xff\xff\xff\xff\x1\x1\x1\x1\x1", true)]
    public async Task Bytes_of_another_protocol_close_only_their_own_connection(string text, bool isGreeted)
    {
        if (isGreeted) await GreetAsync();
        await _client.SendAsync(Encoding.Latin1.GetBytes(text));

        await _client.WaitForCloseAsync();
        using RawPeerConnection other = await RawPeerConnection.ConnectAsync(_host.Address, Hello);
        await other.ReadHelloAsync();
        await other.SendAsync(RawPeerConnection.Frame(1, FrameType.Ping));
        (await other.ReadAsync()).Frame.RequestId.ShouldBe(1U);
    }

    [Fact]
    public async Task Stopping_the_host_closes_its_connections()
    {
        await GreetAsync(RawPeerConnection.Frame(1, FrameType.Ping));
        await _client.ReadAsync();

        await _host.DisposeAsync().AsTask().WaitAsync(TimeSpan.FromSeconds(30), Token);

        await _client.WaitForCloseAsync();
    }

    private static byte[] Get(uint call) => RawPeerConnection.Frame(call, PeerRequests.Get("k"u8));

    private async Task GreetAsync(params byte[][] frames)
    {
        await _client.SendAsync(Hello.ToBytes());
        await _client.ReadHelloAsync();
        await _client.SendAsync(frames);
    }
}
