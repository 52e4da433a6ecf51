using Grpc.Core;
using Grpc.Health.V1;
using Grpc.Reflection.V1Alpha;
using Pinyon.Messages;
using Pinyon.Messages.Budget;
using Pinyon.Peering.Bulk;
using Pinyon.Peering.Codecs;
using Pinyon.Peering.Tests.Hosting;
using Pinyon.Testing.InProcess;
using Pinyon.TestKit;

namespace Pinyon.Peering.Tests.Bulk;

/// <summary>Tests the bulk service against clients that follow or break the protocol.</summary>
public sealed class BulkServiceTests : IAsyncLifetime
{
    private const int MaxLength = 1_000_000;

    private readonly ManualTimeProvider _time = new();
    private readonly MessageBudgets _budgets;
    private readonly WaitingPeerHandler _handler = new();
    private GrpcHost _host = null!;
    private RawBulkClient _client = null!;

    public BulkServiceTests() => _budgets = new MessageBudgets(4 * MaxLength, _time);

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private static byte[] Request { get; } =
        MisbehavingServers.WithLengthPrefix(Bytes.Of(PeerRequests.Set("key"u8, new byte[1_000]), RequestCodec.Write));

    public async ValueTask InitializeAsync()
    {
        _host = await GrpcHost.StartAsync(
            _handler, new PeeringOptions { MaxMessageBytes = MaxLength, TimeProvider = _time }, _budgets);
        _client = new RawBulkClient(_host.Address);
    }

    public async ValueTask DisposeAsync()
    {
        _client.Dispose();
        await _host.DisposeAsync();
    }

    [Theory]
    [InlineData(5)]
    [InlineData(100)]
    [InlineData(10_000)]
    public async Task Send_InChunksOfAnySize_IsAnswered(int size)
    {
        byte[] reply = await _client.CallAsync(Request.Chunk(size), Token);

        ReplyCodec.Read(reply, out PeerReply? read).ShouldBe(ProtocolError.None);
        read!.Results.Single().Value.ToArray().ShouldBe("key"u8.ToArray());
        _handler.Requests.Single().Items.Single().Value.Length.ShouldBe(1_000);
    }

    public static TheoryData<string, byte[][], StatusCode> Refused => new()
    {
        { "no message", [], StatusCode.InvalidArgument },
        { "no data", [[]], StatusCode.InvalidArgument },
        { "length without header", [Request[..4]], StatusCode.InvalidArgument },
        { "half a message", [Request[..^1]], StatusCode.InvalidArgument },
        { "more than announced", [Request, [0]], StatusCode.InvalidArgument },
        { "garbage", [[1, 0, 0, 0, 255]], StatusCode.InvalidArgument },
        { "a byte too long", [[65, 66, 15, 0, 0]], StatusCode.ResourceExhausted },
        { "4 GB", [[255, 255, 255, 255, 0]], StatusCode.ResourceExhausted },
        { "a chunk too long", [new byte[Chunk.MaxLength]], StatusCode.ResourceExhausted },
    };

    [Theory]
    [MemberData(nameof(Refused))]
    public async Task Send_Invalid_IsRefusedBeforeMemoryIsTaken(string what, byte[][] pieces, StatusCode status)
    {
        RpcException fault = await _client.FailAsync(pieces, Token);

        fault.StatusCode.ShouldBe(status, what);
        fault.Status.Detail.ShouldNotBeEmpty();
        _handler.Requests.ShouldBeEmpty();
        _budgets.RequestsReceived.Statistics.PeakBytes.ShouldBe(0);
        _host.Warnings.ShouldBeEmpty();
    }

    [Fact]
    public async Task Send_HandlerThrows_IsLoggedButNotRevealed()
    {
        _handler.Answer = (_, _) => throw new InvalidOperationException("a secret of the house");

        RpcException fault = await _client.FailAsync([Request], Token);

        fault.StatusCode.ShouldBe(StatusCode.Unknown);
        fault.Status.Detail.ShouldNotContain("secret");
        _host.Warnings.ShouldHaveSingleItem().ShouldContain("a secret of the house");
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Send_HandlerOutlivesTheLimitOfTheServer_IsDeadlineExceeded(bool heedsItsToken)
    {
        _handler.Wait(heedsItsToken);
        Task<RpcException> failing = _client.FailAsync([Request], Token);
        await _handler.Arrived;

        _time.Advance(TimeSpan.FromSeconds(29.9));
        failing.IsCompleted.ShouldBeFalse();
        _time.Advance(TimeSpan.FromSeconds(0.1));

        (await failing).StatusCode.ShouldBe(StatusCode.DeadlineExceeded);
        _host.Warnings.ShouldBeEmpty();
    }

    [Fact]
    public async Task Send_AbandonedHandlerFailsLater_IsLogged()
    {
        _handler.Wait(heedsItsToken: false);
        Task<RpcException> failing = _client.FailAsync([Request], Token);
        await _handler.Arrived;
        _time.Advance(TimeSpan.FromSeconds(30));
        await failing;

        _handler.Fail(new InvalidOperationException("too late"));

        _host.Warnings.ShouldHaveSingleItem().ShouldContain("too late");
    }

    [Fact]
    public async Task Send_StallsBeforeItsFirstByte_EndsLongBeforeItsDeadline()
    {
        // Connect first, because the handshake's timer has the same duration as the timer that this test waits for.
        await new Health.HealthClient(_client.Channel).CheckAsync(new HealthCheckRequest(), cancellationToken: Token);
        Task<StatusCode> stalling = _client.StallAsync(null, Token);
        // until the service waits for the first byte
        await Wait.UntilAsync(() => _time.TimeUntilNextTimer == BulkCallTimeouts.ProgressTimeout);

        _time.Advance(BulkCallTimeouts.ProgressTimeout);

        (await stalling).ShouldBe(StatusCode.DeadlineExceeded);
    }

    [Fact]
    public async Task Send_ClientLeaves_CancelsTheHandlerQuietly()
    {
        _handler.Wait(heedsItsToken: true);
        using var leaving = CancellationTokenSource.CreateLinkedTokenSource(Token);
        Task<byte[]> asking = _client.CallAsync([Request], leaving.Token);
        await _handler.Arrived;

        await leaving.CancelAsync();

        await Should.ThrowAsync<RpcException>(asking);
        await _handler.Cancelled;
        _host.Warnings.ShouldBeEmpty();
    }

    [Fact]
    public async Task Health_ThatIsWatched_ServesUntilThePortCloses()
    {
        var client = new Health.HealthClient(_client.Channel);
        HealthCheckResponse answer = await client.CheckAsync(
            new HealthCheckRequest { Service = "pinyon.peer.v2.Bulk" }, cancellationToken: Token);
        using var watch = client.Watch(new HealthCheckRequest(), cancellationToken: Token);
        (await watch.ResponseStream.MoveNext(Token)).ShouldBeTrue();

        await _host.StopAsync(Token);

        answer.Status.ShouldBe(HealthCheckResponse.Types.ServingStatus.Serving);
        watch.ResponseStream.Current.Status.ShouldBe(HealthCheckResponse.Types.ServingStatus.Serving);
        (await watch.ResponseStream.MoveNext(Token)).ShouldBeTrue();
        watch.ResponseStream.Current.Status.ShouldBe(HealthCheckResponse.Types.ServingStatus.NotServing);
    }

    [Fact]
    public async Task Reflection_Services_AreListed()
    {
        using var call = new ServerReflection.ServerReflectionClient(_client.Channel)
            .ServerReflectionInfo(cancellationToken: Token);
        await call.RequestStream.WriteAsync(new ServerReflectionRequest { ListServices = "" }, Token);
        await call.RequestStream.CompleteAsync();

        (await call.ResponseStream.MoveNext(Token)).ShouldBeTrue();
        call.ResponseStream.Current.ListServicesResponse.Service.Select(service => service.Name).ShouldBe(
            ["pinyon.peer.v2.Bulk", "grpc.health.v1.Health", "grpc.reflection.v1alpha.ServerReflection"],
            ignoreOrder: true);
    }
}
