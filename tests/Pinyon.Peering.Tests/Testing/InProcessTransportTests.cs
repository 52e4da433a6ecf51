using Microsoft.Extensions.Time.Testing;
using Pinyon.Messages;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Testing.InProcess;

namespace Pinyon.Peering.Tests.Testing;

public sealed class InProcessTransportTests
{
    private static readonly Member Node = new("node2", "127.0.0.1:7947");

    private readonly FakeTimeProvider _time = new();
    private readonly RecordingPeerHandler _handler = new();
    private readonly InProcessTransport _transport;
    private readonly IPeer _peer;

    public InProcessTransportTests()
    {
        _transport = new InProcessTransport(_time);
        _transport.Listen(Node, _handler);
        _peer = _transport.Connect(Node);
    }

    [Fact]
    public async Task The_handler_receives_a_copy_of_the_request_and_replies()
    {
        byte[] key = "k"u8.ToArray();

        PeerReply reply = await SendAsync(PeerRequests.Get(key));
        key[0] = 0;

        reply.Results.Single().Value.ToArray().ShouldBe("k"u8.ToArray());
        _handler.Requests.Single().Items[0].Key.Bytes.ToArray().ShouldBe("k"u8.ToArray());
        _transport.GetRequestCount(Node, PeerOperation.Get).ShouldBe(1);
        _transport.GetRequestCount(Node, PeerOperation.Set).ShouldBe(0);
        _transport.GetRequestCount(Node).ShouldBe(1);
    }

    [Fact]
    public async Task A_refused_request_fails_as_unreachable_and_is_counted()
    {
        _transport.SetLink(Node, InProcessLinkState.Refused);

        (await FailAsync()).Message.ShouldBe("node2 (127.0.0.1:7947) is unreachable: connection refused");

        _handler.Requests.ShouldBeEmpty();
        _transport.GetRequestCount(Node).ShouldBe(1);
    }

    [Fact]
    public async Task A_request_to_an_address_without_a_node_fails_as_unreachable()
    {
        IPeer unknown = _transport.Connect(new Member("node9", "127.0.0.1:9"));

        var fault = await Should.ThrowAsync<PeerException>(
            async () => await unknown.SendAsync(PeerRequests.Get("k"u8), TimeSpan.FromSeconds(1), default));

        fault.Failure.ShouldBe(PeerFailure.Unreachable);
    }

    [Fact]
    public async Task A_request_to_a_silent_node_times_out_in_virtual_time()
    {
        _transport.SetLink(Node, InProcessLinkState.Silent);
        Task<PeerReply> asking = SendAsync(PeerRequests.Get("k"u8));

        _time.Advance(TimeSpan.FromMilliseconds(999));
        asking.IsCompleted.ShouldBeFalse();
        _time.Advance(TimeSpan.FromMilliseconds(1));

        (await Should.ThrowAsync<PeerException>(asking)).Failure.ShouldBe(PeerFailure.TimedOut);
    }

    [Fact]
    public async Task Cancellation_by_the_caller_is_not_reported_as_a_peer_failure()
    {
        _transport.SetLink(Node, InProcessLinkState.Silent);
        using var leaving = new CancellationTokenSource();
        Task<PeerReply> asking = SendAsync(PeerRequests.Get("k"u8), leaving.Token);

        await leaving.CancelAsync();

        await Should.ThrowAsync<OperationCanceledException>(asking);
    }

    [Fact]
    public async Task The_codec_rejects_a_request_with_an_empty_tag()
    {
        var fault = await Should.ThrowAsync<PeerException>(SendAsync(PeerRequests.RemoveEmptyTag()));

        fault.Failure.ShouldBe(PeerFailure.InvalidMessage);
        _handler.Requests.ShouldBeEmpty();
    }

    [Fact]
    public async Task A_request_above_the_wire_size_limit_fails_as_TooLarge()
    {
        var small = new InProcessTransport(_time) { MaxMessageBytes = 100 };
        small.Listen(Node, _handler);

        var fault = await Should.ThrowAsync<PeerException>(async () => await small.Connect(Node).SendAsync(
            PeerRequests.Set("k"u8, new byte[101]), TimeSpan.FromSeconds(1), TestContext.Current.CancellationToken));

        fault.Failure.ShouldBe(PeerFailure.TooLarge);
    }

    [Fact]
    public async Task A_handler_exception_or_wrong_result_count_fails_as_InvalidMessage()
    {
        _handler.Answer = _ => throw new InvalidOperationException("bug");
        (await FailAsync()).Failure.ShouldBe(PeerFailure.InvalidMessage);

        _handler.Answer = _ => new PeerReply(0, 0, []);

        (await FailAsync()).Failure.ShouldBe(PeerFailure.InvalidMessage);
    }

    [Fact]
    public async Task The_BeforeDelivery_hook_runs_before_the_handler()
    {
        int seen = -1;
        _transport.BeforeDelivery = (_, _) =>
        {
            seen = _handler.Requests.Count;
            return ValueTask.CompletedTask;
        };

        await SendAsync(PeerRequests.Get("k"u8));

        seen.ShouldBe(0);
        _handler.Requests.Count.ShouldBe(1);
    }

    private Task<PeerReply> SendAsync(PeerRequest request, CancellationToken? cancellationToken = null) => _peer
        .SendAsync(request, TimeSpan.FromSeconds(1), cancellationToken ?? TestContext.Current.CancellationToken)
        .AsTask();

    private async Task<PeerException> FailAsync() =>
        await Should.ThrowAsync<PeerException>(SendAsync(PeerRequests.Get("k"u8)));
}
