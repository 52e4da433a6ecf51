using System.Net;
using System.Net.Sockets;
using Pinyon.Messages;
using Pinyon.Messages.Budget;
using Pinyon.Peering.Bulk;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Bulk;

/// <summary>Tests the bulk client against members that follow or break the protocol.</summary>
public sealed class BulkClientTests : IAsyncLifetime
{
    private const int MaxLength = 4 << 20;

    private static readonly TimeSpan LongTimeout = TimeSpan.FromSeconds(30);

    private readonly ManualTimeProvider _time = new();
    private readonly MessageBudgets _budgets;
    private readonly MessageBudgets _owners = new(4 * MaxLength, TimeProvider.System);
    private readonly WaitingPeerHandler _handler = new();
    private GrpcHost _host = null!;
    private BulkClient _client = null!;

    public BulkClientTests() => _budgets = new MessageBudgets(400L << 20, _time);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _host = await GrpcHost.StartAsync(_handler, new PeeringOptions { MaxMessageBytes = MaxLength }, _owners);
        _client = Connect(_host.Address.Port);
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _host.DisposeAsync();
    }

    [Theory]
    [InlineData("Late", PeerFailure.InvalidMessage)]
    [InlineData("Unavailable", PeerFailure.Unreachable)]
    [InlineData("Html", PeerFailure.InvalidMessage)]
    [InlineData("NoMessage", PeerFailure.InvalidMessage)]
    [InlineData("Half", PeerFailure.InvalidMessage)]
    [InlineData("Twice", PeerFailure.InvalidMessage)]
    [InlineData("Short", PeerFailure.InvalidMessage)]
    [InlineData("Huge", PeerFailure.InvalidMessage)]
    [InlineData("Garbage", PeerFailure.InvalidMessage)]
    [InlineData("Reset", PeerFailure.Unreachable)]
    [InlineData("ResetWithin", PeerFailure.Unreachable)]
    internal async Task Send_MemberBreaksTheProtocol_FailsAndHoldsNothing(string how, PeerFailure failure)
    {
        await using GrpcHost host = await GrpcHost.StartAsync(
            endpoints => MisbehavingServers.Map(endpoints, MisbehavingServers.All[how]));
        using BulkClient client = Connect(host.Address.Port);

        PeerException fault = await FailAsync(client.CallAsync(PeerRequests.Get("k"u8), LongTimeout, Token));

        fault.Failure.ShouldBe(failure, fault.ToString());
        fault.WasNeverSent.ShouldBeFalse();
        fault.Message.ShouldStartWith($"node2 (127.0.0.1:{host.Address.Port}) ");
        _budgets.Statistics.ShouldBe(default);
    }

    [Fact]
    public async Task Send_ReplyStalls_FailsLongBeforeTheDeadline()
    {
        byte[] half = [0, 0, 3, 0, 1];   // 192 KB are announced
        await using GrpcHost host =
            await GrpcHost.StartAsync(endpoints => MisbehavingServers.Map(endpoints, async context =>
        {
            await MisbehavingServers.ReplyAsync(context, half);
            await Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, context.RequestAborted);
        }));
        using BulkClient client = Connect(host.Address.Port);
        Task<PeerException> failing = FailAsync(client.CallAsync(PeerRequests.Get("k"u8), LongTimeout, Token));

        // The handshake's timer has the same duration, but has ended by the time the client reserves the reply.
        await Wait.UntilAsync(() => _budgets.RepliesReceived.Statistics.Bytes > 0);
        await Wait.UntilAsync(() => _time.TimeUntilNextTimer == BulkCallTimeouts.ProgressTimeout);

        _time.Advance(BulkCallTimeouts.ProgressTimeout);

        (await failing).Message.ShouldContain("less than 65536 bytes moved in 5 s");
        _budgets.RepliesReceived.Statistics.Bytes.ShouldBe(0);
    }

    [Fact]
    [Trait("Tier", "integration")]
    public async Task Send_MemberStopsAnsweringPings_NamesTheLikelyCauseAndTheFix()
    {
        using var proxy = new TcpListener(IPAddress.Loopback, 0);
        proxy.Start();
        using BulkClient client = Connect(((IPEndPoint)proxy.LocalEndpoint).Port);
        _handler.Wait(heedsItsToken: true);
        Task<PeerException> failing = FailAsync(client.CallAsync(PeerRequests.Get("k"u8), LongTimeout, Token));
        using TcpClient incoming = await proxy.AcceptTcpClientAsync(Token);
        using var outgoing = new TcpClient();
        await outgoing.ConnectAsync(IPAddress.Loopback, _host.Address.Port, Token);
        using var forwarding = new CancellationTokenSource();
        _ = incoming.GetStream().CopyToAsync(outgoing.GetStream(), forwarding.Token);
        _ = outgoing.GetStream().CopyToAsync(incoming.GetStream(), forwarding.Token);
        await _handler.Arrived.WaitAsync(LongTimeout, TimeProvider.System, Token);

        await forwarding.CancelAsync();

        PeerException fault = await failing.WaitAsync(LongTimeout, TimeProvider.System, Token);
        fault.Message.ShouldStartWith("node2 ");
        fault.Message.ShouldEndWith(PeerExceptionFactory.StalledTransferReason);
    }

    [Fact]
    public async Task Send_NothingListens_WasNeverSent()
    {
        using var reserved = new Socket(SocketType.Stream, ProtocolType.Tcp);
        reserved.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        int port = ((IPEndPoint)reserved.LocalEndPoint!).Port;
        using BulkClient client = Connect(port);

        PeerException fault = await FailAsync(client.CallAsync(PeerRequests.Get("k"u8), LongTimeout, Token));

        fault.Message.ShouldBe($"node2 (127.0.0.1:{port}) is unreachable: connection refused");
        fault.WasNeverSent.ShouldBeTrue();
    }

    [Fact]
    public async Task Send_NoReplyInTime_IsTimedOutAndTheHandlerIsCancelled()
    {
        _handler.Wait(heedsItsToken: true);
        Task<PeerException> failing = FailAsync(_client.CallAsync(PeerRequests.Get("k"u8), LongTimeout, Token));
        await _handler.Arrived;

        _time.Advance(LongTimeout);

        (await failing).Failure.ShouldBe(PeerFailure.TimedOut);
        await _handler.Cancelled;
    }

    [Fact]
    public async Task Send_ClosedMeanwhile_IsUnreachableAndTheHandlerIsCancelled()
    {
        _handler.Wait(heedsItsToken: true);
        Task<PeerException> failing = FailAsync(_client.CallAsync(PeerRequests.Get("k"u8), LongTimeout, Token));
        await _handler.Arrived;

        _client.Dispose();

        PeerException fault = await failing;
        (fault.Failure, fault.WasNeverSent).ShouldBe((PeerFailure.Unreachable, false));
        fault.Message.ShouldContain("this node has closed the connection");
        await _handler.Cancelled;
        (await FailAsync(_client.CallAsync(PeerRequests.Get("k"u8), LongTimeout, Token)))
            .Failure.ShouldBe(PeerFailure.Unreachable);
    }

    [Fact]
    public async Task Fetch_DeferredReply_ComesOnce()
    {
        var waiting = new PeerReply(1, 2, [new PeerResult(PeerStatus.Found, new byte[200_000])]);
        ulong replyId = _host.DeferredReplies.Add(waiting, connectionKey: this);

        PeerReply reply = await _client.FetchAsync(replyId, LongTimeout, Token);

        (await reply.ReadToEndAsync(Token)).Results.Single().Value.Length.ShouldBe(200_000);
        _budgets.RepliesReceived.Statistics.Bytes.ShouldBe(0, "it was read");
        (await FailAsync(_client.FetchAsync(replyId, LongTimeout, Token))).Failure.ShouldBe(PeerFailure.InvalidMessage);
    }

    /// <summary>
    /// Requests that wait for the message budget must not fill their connection's flow-control window. Otherwise the
    /// first request that gets its budget could not send its remaining data, and would hold the budget forever.
    /// </summary>
    [Fact]
    [Trait("Tier", "integration")]
    public async Task Send_ManyWaitForTheBudgetOfTheOwner_AllArriveInTheEnd()
    {
        BudgetReservation all = _owners.RequestsReceived.TryReserve(MaxLength)!;
        PeerRequest request = PeerRequests.Delete("k"u8) with
        {
            Operation = PeerOperation.Set,
            Items = [new PeerItem("a", new byte[3 << 20]), new PeerItem("b", new byte[1])],
        };
        Task<PeerReply>[] asking = [.. Enumerable.Range(0, 24).Select(
            _ => _client.CallAsync(request, LongTimeout, Token).AsTask())];
        await Wait.UntilAsync(() => _owners.RequestsReceived.Statistics.Waiting >= 3);

        all.Dispose();

        (await Task.WhenAll(asking)).Length.ShouldBe(24);
    }

    private static async Task<PeerException> FailAsync(ValueTask<PeerReply> asked) =>
        await Should.ThrowAsync<PeerException>(asked.AsTask());

    private BulkClient Connect(int port) => new(
        new Member("node2", $"127.0.0.1:{port}"),
        new PeeringOptions { MaxMessageBytes = MaxLength, TimeProvider = _time },
        _budgets);
}
